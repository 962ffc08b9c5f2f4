import { getState } from '../../../machines/contract/draft.ts';
import { jobStates } from '../../../machines/jobs/job.ts';
import { oldestReadyAtMs } from '../../../machines/jobs/queries.ts';
import { jobsSlot } from '../../../machines/jobs/state.ts';
import type { QueueActivity } from '../../../transport/generated/gossipraft/QueueActivity.ts';
import type { ServerContext } from '../../core/server-context.ts';

/**
 * Maximum number of queues in a status response. It bounds the size of a metrics scrape and the
 * server time that it takes.
 */
export const reportedQueuesMax = 2000;

type QueueActivitySources = Pick<ServerContext, 'meter' | 'dispatcher' | 'applyLoop' | 'clock'>;

/**
 * Describes every queue that has recent activity, stored jobs, stored settings or waiting workers.
 * Above the limit, recently active queues come first, then those with the most ready jobs.
 */
export function describeQueues({ meter, dispatcher, applyLoop, clock }: QueueActivitySources): {
  readonly queues: QueueActivity[];
  readonly omittedQueues: number;
} {
  const { table, configured: queueConfigs } = getState(applyLoop.state.states, jobsSlot);
  const activityByQueue = new Map(meter.activity().map(activity => [activity.queue, activity]));
  const storedQueues = table
    .queues()
    .sort(([, a], [, b]) => b.countOf('ready') - a.countOf('ready'));
  const names = new Set([
    ...activityByQueue.keys(),
    ...storedQueues.map(([name]) => name),
    ...Array.from(queueConfigs.entries(), ([name]) => name),
    ...dispatcher.awaitedQueues(),
  ]);
  const nowMs = clock.wallNow();
  const queues = [...names].slice(0, reportedQueuesMax).map(queue => {
    const queueState = table.queue(queue);
    const oldestReadyMs = (queueState && oldestReadyAtMs(table, queueState)) ?? nowMs;
    return {
      ...activityByQueue.get(queue),
      queue,
      oldestReadyAgeMs: Math.max(0, nowMs - oldestReadyMs),
      waitingWorkers: dispatcher.waitingFor(queue),
      depths: Object.fromEntries(jobStates.map(state => [state, queueState?.countOf(state) ?? 0])),
    };
  });
  return { queues, omittedQueues: names.size - queues.length };
}
