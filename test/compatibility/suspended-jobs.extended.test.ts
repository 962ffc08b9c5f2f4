import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { featureLevels } from '../../src/common/feature-levels.ts';
import { type Processor, Queue, Worker } from '../../src/sdk/jobs/index.ts';
import { testUnless } from '../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../fixtures/release-build.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { waitUntilSuspended } from '../sdk/jobs/step-fixture.ts';

testUnless(missingRelease('0.6.0'))(
  'jobs that were suspended on 0.6.0 keep their path after the upgrade, on workers of both versions',
  async t => {
    const { main } = buildRelease('0.6.0');
    const released: { Worker: typeof Worker } = await import(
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
    const pairs = [
      [released.Worker, Worker],
      [Worker, released.Worker],
    ] as const;
    const jobs = pairs.map(([Before, After], index) => ({
      Before,
      After,
      id: `job-${index}`,
      queue: new Queue(cluster.url, `queue-${index}`),
    }));
    for (const { Before, id, queue } of jobs) {
      const worker = new Before(cluster.url, queue.name, handler);
      await queue.pause();
      await queue.add('order', null, { id });
      // Version 0.6.0 gives this race to the later message, and the job must stay with that.
      for (const name of ['early', 'reject', 'approve']) await queue.send(id, name, name);
      await queue.resume();
      await waitUntilSuspended(queue, id, 'end');
      await worker.close();
    }
    for (const id of ['client', 'n0']) {
      cluster.signal(id, 'SIGTERM');
      await cluster.waitForExit(id);
    }
    await start();
    await until(
      'the feature level',
      async () =>
        ((await cluster.view()).members[0]?.command_level ?? 0) >= featureLevels.stepControl,
    );
    for (const { After, id, queue } of jobs) {
      const worker = new After(cluster.url, queue.name, handler);
      await queue.send(id, 'end', 'end');
      t.deepEqual((await queue.finished(id)).result, ['approve', 'end', 'early']);
      await worker.close();
    }
    t.deepEqual(effects, ['job-0', 'job-1']);
  },
);
