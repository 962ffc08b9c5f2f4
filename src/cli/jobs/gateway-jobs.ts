import type { toQueueBody } from '../../api/jobs/queue-settings.ts';
import { decodeUtf8Bytes } from '../../common/codec/byte-string.ts';
import { findJsonMember } from '../../common/codec/json-member.ts';
import { splitJsonArray } from '../../common/codec/split-json-array.ts';
import { isTerminal } from '../../machines/jobs/job.ts';
import { timeoutMaxMs } from '../../sdk/session/call-options.ts';
import { type Gateway, unlessRejected } from '../support/gateway.ts';
import { isPathSegment, urlPath, withQuery } from '../support/url-path.ts';
import { withServers } from '../support/with-client.ts';
import { createGrpcJobs } from './grpc-jobs.ts';
import {
  type AddedJob,
  type JobBackend,
  pageLimit as limit,
  unlessUnsupported,
} from './job-backend.ts';

/** A long poll ends well within the time limit of one attempt. */
const pollSeconds = 5;

/** Jobs, queues and schedules, reached through the HTTP API. */
export const createGatewayJobs = (gateway: Gateway): JobBackend => ({
  cluster: gateway.createClient(),
  async add(_jobs, json) {
    const { jobs } = await gateway.write<{ readonly jobs: readonly AddedJob[] }>({
      method: 'POST',
      path: '/v1/jobs',
      body: `[${json}]`,
      expects: 'jobs',
    });
    return jobs[0];
  },
  get: id =>
    hasRoute(id)
      ? gateway.readText(urlPath`/v1/jobs/${id}`, 'attempts')
      : overGrpc(gateway, id, backend => backend.get(id)),
  async getFinished(id) {
    if (!hasRoute(id)) return await overGrpc(gateway, id, backend => backend.getFinished(id));
    const path = withQuery(urlPath`/v1/jobs/${id}`, { wait: pollSeconds });
    for (;;) {
      const json = await gateway.readText(path, 'attempts', { timeoutMs: timeoutMaxMs });
      if (isTerminal(JSON.parse(json))) return json;
    }
  },
  list: filter => gateway.readPages('/v1/jobs', 'jobs', { ...filter, limit }),
  async listQueues() {
    type Body = { readonly queues: readonly ReturnType<typeof toQueueBody>[] };
    const { queues } = await gateway.read<Body>('/v1/queues', 'queues');
    return queues.map(({ queue: name, jobs, paused }) => ({ name, jobs, paused }));
  },
  async putSchedule({ id }, body) {
    await gateway.write({ method: 'PUT', path: schedulePath(id), body, expects: 'leader' });
  },
  getSchedule: id =>
    unlessRejected('scheduleNotFound', gateway.readText(schedulePath(id), 'fires')),
  async *listSchedules() {
    let start: string | undefined;
    do {
      const json = await gateway.readText(
        withQuery('/v1/schedules', { start, limit }),
        'schedules',
      );
      const schedules = findJsonMember(Buffer.from(json), 'schedules') ?? Buffer.of();
      yield* splitJsonArray(schedules).map(schedule => decodeUtf8Bytes(schedule));
      start = JSON.parse(json).next ?? undefined;
    } while (start !== undefined);
  },
  listBullmqSchedulers: () =>
    unlessUnsupported(gateway.readPages('/v1/bullmq/schedulers', 'schedulers', { limit })),
  listWorkers: () => gateway.readPages('/v1/workers', 'workers', { idle: 'true', limit }),
  async removeSchedule(id) {
    const removal = gateway.write({ method: 'DELETE', path: schedulePath(id), expects: 'leader' });
    return (await unlessRejected('scheduleNotFound', removal)) !== undefined;
  },
});

/** `/v1/jobs/events` is the event stream. */
const hasRoute = (id: string): boolean => isPathSegment(id) && id !== 'events';

const overGrpc = (
  gateway: Gateway,
  id: string,
  run: (backend: JobBackend) => Promise<string>,
): Promise<string> =>
  withServers(gateway, `the job "${id}" has no HTTP route`, client => run(createGrpcJobs(client)));

const schedulePath = (id: string): string => urlPath`/v1/schedules/${id}`;
