import { missingProgram, testUnless } from '../../fixtures/prerequisites.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { BullSystem, createImportEnv, runImport } from './bull-system.ts';
import { startRedis } from './redis-server.ts';
import { describeQueue, finishScenario, queueNames, writeScenario } from './scenario.ts';

const importTest = testUnless(missingProgram('redis-server'));

for (const version of [5, 6] as const) {
  importTest(
    `queues of BullMQ ${version} are imported without a write to Redis, and finish as they do there`,
    async t => {
      const redis = await startRedis(t);
      const cluster = await TestCluster.start(t, { count: 1 });
      const source = BullSystem.onRedis(t, redis, version);
      await writeScenario(source);
      await until('the workers to disconnect', async () => {
        const counts = queueNames.map(name => source.queue(name).getWorkersCount());
        return (await Promise.all(counts)).every(count => count === 0);
      });
      await until('the lock of the crashed worker to expire', async () => {
        return (await redis.client.call('EXISTS', 'bull:crashed:1:lock')) === 0;
      });
      // BullMQ adds one such point per minute.
      await redis.client.call('LPUSH', 'bull:mail:metrics:completed:data', 5, 0, 8);
      // A `Queue` would write this field again.
      await redis.client.call('HSET', 'bull:mail:meta', 'opts.maxLenEvents', 77);
      const fingerprint = await redis.fingerprint();

      const env = createImportEnv(cluster, version);
      const { code, stdout, stderr } = await runImport(cluster, [redis.url, '--json'], env);
      t.is(code, 0, stderr);
      const counts = { queues: 6, jobs: 255, active_jobs: 1, schedulers: 2 };
      t.deepEqual(JSON.parse(stdout), { ...counts, verified: true });
      t.regex(stderr, /verify .* 255 of 255 jobs/);
      t.is(await redis.fingerprint(), fingerprint);

      const target = BullSystem.onCluster(t, cluster);
      for (const name of queueNames.filter(name => name !== 'crashed'))
        t.deepEqual(await describeQueue(target, name), await describeQueue(source, name), name);
      t.like(await target.queue('crashed').getWaiting(), [{ id: '1', attemptsStarted: 1 }]);
      const { body } = await cluster.get('/v1/jobs/mail:3');
      t.like(body, { state: 'dead', attempts: [{ error: 'bounced broke' }] });

      const { timestamp = 0, delay = 0 } = (await source.queue('mail').getJob('7')) ?? {};
      const backend = target.queue('mail').getBackend();
      const dueCounts = [0, 1].map(ms => backend.getCounts(['delayed'], timestamp + delay + ms));
      t.deepEqual(await Promise.all(dueCounts), [[2], [3]]);

      const expected = await finishScenario(source);
      t.like(expected, { addedIds: ['15', 'order-17', '2'] });
      t.deepEqual(await finishScenario(target), expected);
    },
  );
}
