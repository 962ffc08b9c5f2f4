import { type Client, createClient } from '../../../src/sdk/client.ts';
import type { Queue } from '../../../src/sdk/jobs/index.ts';
import { until } from '../../fixtures/until.ts';
import type { QueueFixture } from './queue-fixture.ts';

export const getClient = ({ cluster }: QueueFixture): Client =>
  typeof cluster === 'string' ? createClient({ endpoints: [cluster] }) : (cluster as Client);
export const add = async (queue: Queue, options = {}): Promise<string> =>
  (await queue.add('a', 1, options)).id;
export const waitUntilSuspended = (queue: Queue, id: string, name: string) =>
  until(`the wait for ${name}`, async () => {
    const job = await queue.get(id);
    return job?.state === 'scheduled' && job.waiting_for?.some(step => step.name === name) && job;
  });
export const soon = { backoff: { kind: 'fixed', ms: 20 } } as const;
