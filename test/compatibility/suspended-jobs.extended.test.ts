import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { type Processor, Queue, Worker } from '../../src/sdk/jobs/index.ts';
import { testUnless } from '../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../fixtures/release-build.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { waitUntilSuspended } from '../sdk/jobs/step-fixture.ts';

testUnless(missingRelease('0.6.0'))(
  'a job that was suspended on 0.6.0 keeps its path after the upgrade',
  async t => {
    const { main } = buildRelease('0.6.0');
    const released: { Queue: typeof Queue; Worker: typeof Worker } = await import(
      pathToFileURL(join(main, '../jobs.js')).href
    );
    const cluster = await TestCluster.create(t, { count: 1 });
    const start = async (program?: string): Promise<void> => {
      cluster.startServer('n0', [], program);
      cluster.startGateway(program);
      await cluster.waitForHealth('GREEN');
    };
    const effects: string[] = [];
    const handler: Processor<unknown, unknown> = async ({ id }, { step, receive, log }) => {
      const declined = Object.assign(new Error('declined'), { status: 402 });
      const status = await step('charge', () => Promise.reject(declined), { maxAttempts: 1 }).catch(
        error => error.status,
      );
      const decision = await Promise.race([receive('approve'), receive('reject')]);
      await log(decision);
      await step(`${decision} ${status}`, () => effects.push(id));
      return [decision, await receive('end'), await receive('early')];
    };
    await start(main);
    const oldQueue = new released.Queue(cluster.url, 'orders');
    const oldWorker = new released.Worker(cluster.url, 'orders', handler);
    await oldQueue.pause();
    await oldQueue.add('order', null, { id: 'job' });
    // Version 0.6.0 gives this race to the later message, and the job must stay with that.
    for (const name of ['early', 'reject', 'approve']) await oldQueue.send('job', name, name);
    await oldQueue.resume();
    await waitUntilSuspended(oldQueue, 'job', 'end');
    await oldWorker.close();
    for (const id of ['client', 'n0']) {
      cluster.signal(id, 'SIGTERM');
      await cluster.waitForExit(id);
    }
    await start();
    const queue = new Queue(cluster.url, 'orders');
    const worker = new Worker(cluster.url, 'orders', handler);
    await queue.send('job', 'end', 'end');
    t.deepEqual((await queue.finished('job')).result, ['approve', 'end', 'early']);
    await worker.close();
    t.deepEqual(effects, ['job']);
  },
);
