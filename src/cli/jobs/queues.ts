import type { QueueSettingsInput } from '../../api/jobs/queue-settings.ts';
import { Queue } from '../../sdk/jobs/queue/queue.ts';
import type { ClientOptions } from '../support/access.ts';
import { formatRow, parseJsonArgument, printResult } from '../support/print.ts';
import { commandTimeoutMs, withClient } from '../support/with-client.ts';

/** `gossip-raft queue list`: prints each queue with its job counts by state. */
export const listQueues = (options: ClientOptions): Promise<void> =>
  withClient(options, async client => {
    const leaseReadOptions = { consistency: 'lease' } as const;
    const allQueuesQuery = { queue: undefined };
    const { answer } = await client.query(
      'jobs.queues',
      allQueuesQuery,
      leaseReadOptions,
      commandTimeoutMs,
    );
    for (const { name, counts, settings } of answer.queues) {
      const nonZeroCounts = Object.entries(counts).filter(([, count]) => count > 0);
      const summary =
        nonZeroCounts.map(([state, count]) => `${count} ${state}`).join(', ') || 'empty';
      const paused = settings?.isPaused === true;
      const row = formatRow(name, `${summary}${paused ? ', paused' : ''}`);
      printResult(options, { name, jobs: counts, paused }, row);
    }
  });

/** `gossip-raft queue set QUEUE SETTINGS`: updates the queue and prints the resulting settings. */
export const setQueue = (name: string, settings: string, options: ClientOptions): Promise<void> =>
  withClient(options, async client => {
    const queue = new Queue(client, name, { requestTimeoutMs: commandTimeoutMs });
    await queue.configure(
      parseJsonArgument(settings, 'the settings argument') as QueueSettingsInput,
    );
    const { jobs: _, oldest_ready_at: __, ...summary } = await queue.describe();
    queue.close();
    printResult(options, summary, JSON.stringify(summary, undefined, 2));
  });
