import type { QueueSettingsInput } from '../../api/jobs/queue-settings.ts';
import { quoteForShell } from '../../common/shell-quote.ts';
import type { TerminalState } from '../../machines/jobs/job.ts';
import { Queue } from '../../sdk/jobs/queue/queue.ts';
import type { ClientOptions } from '../support/access.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import { formatRow, parseJsonArgument, printResult } from '../support/print.ts';
import { getCluster, pageLimit, withJobs } from './with-jobs.ts';

/** The fields of a queue that are not settings. Only a gateway reports the last three. */
const activityFields = [
  'jobs',
  'oldest_ready_at',
  'per_second',
  'waiting_workers',
  'group_holders',
];

/** `gossip-raft queue list`: prints each queue with its job counts by state. */
export const listQueues = (options: ClientOptions): Promise<void> =>
  withJobs(options, async api => {
    const { queues } = await api.call('GET /v1/queues', { expects: 'queues' });
    for (const { queue: name, jobs, paused, group_holders: holders } of queues) {
      const counts = Object.entries(jobs).filter(([, count]) => count > 0);
      const summary = counts.map(([state, count]) => `${count} ${state}`).join(', ') || 'empty';
      const command = `gossip-raft job list --queue ${quoteForShell(name)} --state dead`;
      const held = holders > 0 ? [`groups held by dead jobs: ${holders}; see ${command}`] : [];
      const row = formatRow(name, `${summary}${paused ? ', paused' : ''}`, ...held);
      printResult(
        options,
        { name, jobs, paused, ...(holders > 0 && { group_holders: holders }) },
        row,
      );
    }
  });

/** `gossip-raft queue workers`: prints each worker with its jobs and the queues that it waits for. */
export const listWorkers = (options: ClientOptions): Promise<void> =>
  withJobs(options, async api => {
    const query = { idle: true, limit: pageLimit };
    for await (const { workers } of api.readPages('GET /v1/workers', { query, expects: 'workers' }))
      for (const { worker, jobs, queues = [] } of workers) {
        const row = formatRow(worker, jobs === 0 ? 'idle' : `${jobs} claimed`, queues.join(', '));
        printResult(options, { worker, jobs, queues }, row);
      }
  });

/** `gossip-raft queue set QUEUE SETTINGS`: updates the queue and prints the resulting settings. */
export const setQueue = (name: string, settings: string, options: ClientOptions): Promise<void> =>
  withJobs(options, async api => {
    const queue = new Queue(getCluster(api), name, { requestTimeoutMs: commandTimeoutMs });
    await queue.configure(
      parseJsonArgument(settings, 'the settings argument') as QueueSettingsInput,
    );
    const fields = Object.entries(await queue.describe());
    const summary = Object.fromEntries(fields.filter(([field]) => !activityFields.includes(field)));
    queue.close();
    printResult(options, summary, JSON.stringify(summary, undefined, 2));
  });

type CleanOptions = ClientOptions & { readonly state: TerminalState; readonly olderThan: number };

/** `gossip-raft queue clean QUEUE`: removes finished jobs and prints their number. */
export const cleanQueue = (name: string, options: CleanOptions): Promise<void> =>
  withJobs(options, async api => {
    const { state, olderThan } = options;
    const queue = new Queue(getCluster(api), name, { requestTimeoutMs: commandTimeoutMs });
    try {
      const { length: removed } = await queue.clean({ state, olderThanMs: olderThan * 1000 });
      printResult(options, { queue: name, state, removed }, `${state} jobs removed: ${removed}`);
    } finally {
      queue.close();
    }
  });
