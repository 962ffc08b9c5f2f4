import { expectResult } from '../../api/core/operation-result.ts';
import { readGroupRules } from '../../api/jobs/group-rules.ts';
import { serializeDetailedJobEvent } from '../../api/jobs/job-events.ts';
import {
  toConfigureTransaction,
  toGroupRulesBody,
  toSettingsBody,
} from '../../api/jobs/queue-settings.ts';
import { jobsGroup } from '../../api/routes/jobs.ts';
import { queuesGroup } from '../../api/routes/queues.ts';
import { serializeJobEvent } from '../../api/watch-events.ts';
import type { WatchName } from '../../machines/runtime/registry.ts';
import type { Query } from '../../requests/jobs/calls.ts';
import { gatewayRoute, type Route, route } from '../http/route.ts';
import { type AccessProbe, streamEventsFrom } from '../http/sse.ts';
import { transact } from '../http/transact.ts';
import type { WatchSubject } from '../watch/paced-watch.ts';
import { createLeaseQuery } from './lease-query.ts';

/** The change has committed, so a failed read only leaves the rules out of the response. */
const readUnchangedRules = (query: Query, queue: string) =>
  readGroupRules([queue], fields => query('jobs.groupRules', fields)).then(
    ([rules]) => toGroupRulesBody(rules),
    () => ({}),
  );

/**
 * Routes for queue settings and job events. They must be registered before `jobRoutes`, whose
 * `/v1/jobs/:id` would also match `/v1/jobs/events`.
 */
export const jobQueueRoutes: readonly Route[] = [
  route(
    queuesGroup,
    'PATCH /v1/queues/{queue}',
    async (ctx, context, { params: { queue }, body, ...options }) => {
      const transaction = toConfigureTransaction(queue, body);
      const { answers, leader } = await transact(ctx, context, transaction, options);
      const { settings } = expectResult('jobs.configure', answers[0]);
      const groupRules =
        answers[1]?.op === 'jobs.configureGroups'
          ? toGroupRulesBody(answers[1])
          : await readUnchangedRules(createLeaseQuery(context, options.deadlineMs), queue);
      ctx.body = { queue, ...toSettingsBody(settings), ...groupRules, leader };
    },
  ),
  // Streams job state changes as server-sent events.
  gatewayRoute(
    jobsGroup,
    'GET /v1/jobs/events',
    async (ctx, context, { query: { queue, id, after, details }, headers, deadlineMs }) => {
      // EventSource reconnects with the original URL, so Last-Event-ID takes precedence.
      const lastSeenRevision = headers['Last-Event-ID'] ?? after;
      const filter = { queue, state: undefined, type: undefined, worker: undefined };
      const firstJobQuery = { ...filter, limit: 1, from: { line: 0, place: 0 } };
      const probe: AccessProbe = (caller, ...options) =>
        caller.query('jobs.list', firstJobQuery, ...options);
      const stream = <Name extends WatchName>(subject: WatchSubject<Name>): Promise<void> =>
        streamEventsFrom(
          ctx,
          context,
          { subject, probe, sendsProgress: false },
          { seen: lastSeenRevision, deadlineMs },
        );
      await (details
        ? stream({
            machine: 'jobs.details',
            filter: { queue, id },
            serialize: serializeDetailedJobEvent,
          })
        : stream({ machine: 'jobs', filter: { queue, id }, serialize: serializeJobEvent }));
    },
  ),
];
