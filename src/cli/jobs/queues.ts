import type { QueueSettingsInput } from '../../api/jobs/queue-settings.ts';
import { Queue } from '../../sdk/jobs/queue.ts';
import { parseJsonArgument, print, printRow } from '../support/print.ts';
import { commandTimeoutMs, withClient } from '../support/with-client.ts';

type ConfigOptions = { readonly config: string };

/** `gossip-raft queue list`: prints each queue with its job counts by state. */
export const listQueues = (options: ConfigOptions): Promise<void> =>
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
      printRow(name, `${summary}${settings?.isPaused === true ? ', paused' : ''}`);
    }
  });

/** `gossip-raft queue set QUEUE SETTINGS`: updates the queue and prints the resulting settings. */
export const setQueue = (name: string, settings: string, options: ConfigOptions): Promise<void> =>
  withClient(options, async client => {
    const queue = new Queue(client, name, { requestTimeoutMs: commandTimeoutMs });
    await queue.configure(
      parseJsonArgument(settings, 'the settings argument') as QueueSettingsInput,
    );
    const { jobs: _, oldest_ready_at: __, ...summary } = await queue.describe();
    queue.close();
    print(JSON.stringify(summary, undefined, 2));
  });
