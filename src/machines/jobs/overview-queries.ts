import { count, fields, list, optional } from '../../common/codec/codecs.ts';
import { selectNamePage } from '../../common/collections/name-page.ts';
import { query } from '../contract/machine.ts';
import { needs } from '../contract/permission.ts';
import { queueNameCodec, workerNameCodec } from './job.ts';
import { needsQueueStatus } from './permissions.ts';
import { describeQueue, listQueueNames, queueCodec, rowsPerQueue } from './queries.ts';
import { countQueues, type JobsState } from './state.ts';

/* Paged listings of queues and workers, for dashboards. */

export const overviewPageMax = 1000;
const limit = count({ min: 1, max: overviewPageMax });

/** Lists the queues that have jobs or settings, by name. */
export const queuePage = query({
  input: { prefix: optional(queueNameCodec), start: optional(queueNameCodec), limit },
  output: {
    queues: list(queueCodec),
    count: count(),
    next: optional(queueNameCodec),
    bytes: count(),
    bytesMax: count(),
  },
  permission: ({ prefix = '' }) => needs.any([needs.queueStatus(prefix), needs.monitor()]),
  cost: (state: JobsState, { limit }) =>
    countQueues(state) + rowsPerQueue * Math.min(limit, countQueues(state)),
  execute: (state: JobsState, { prefix = '', ...page }) => {
    const { table, bytesMax } = state;
    const matches = listQueueNames(state).filter(name => name.startsWith(prefix));
    const { names, next } = selectNamePage(matches, page);
    const queues = names.map(name => describeQueue(state, name));
    return { queues, count: matches.length, next, bytes: table.bytes, bytesMax };
  },
});

const recentCounts = fields({ lastSecond: count(), lastMinute: count() });

/** Returns the recent job counts and waiting claim requests of queues. The host serves it. */
export const activity = query({
  input: { queues: list(queueNameCodec, { max: overviewPageMax }) },
  output: {
    queues: list(
      fields({ added: recentCounts, claimed: recentCounts, done: recentCounts, waiting: count() }),
    ),
  },
  permission: ({ queues }) => needs.any([needsQueueStatus(queues), needs.monitor()]),
  cost: (_: JobsState, { queues }) => rowsPerQueue * queues.length,
});

/** Lists the workers that hold jobs or wait for jobs, by name. The host serves it. */
export const workerPage = query({
  input: { start: optional(workerNameCodec), limit },
  output: {
    workers: list(
      fields({
        worker: workerNameCodec,
        jobs: count(),
        /** The number of its waiting claim requests. */
        waiting: count(),
        /** The queues of those requests. */
        queues: list(queueNameCodec),
      }),
    ),
    count: count(),
    next: optional(workerNameCodec),
  },
  permission: () => needs.any([needs.queueStatus(''), needs.monitor()]),
  cost: ({ table }: JobsState) => table.claimCount,
});
