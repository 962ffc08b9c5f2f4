import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { createProcessUnit, ServiceCluster } from '../fixtures/service-cluster.ts';
import { until } from '../fixtures/until.ts';

const fenceMs = 12_000;

for (const security of [undefined, 'require'] as const)
  test.serial(
    `an agent behind a cut link keeps its instance and starts another (security ${security ?? 'off'})`,
    async t => {
      const fleet = await ServiceCluster.start(t, undefined, 'process', {
        hasProxies: true,
        ...(security && { security }),
      });
      const { cluster } = fleet;
      t.is((await fleet.setFencingTimeouts(fenceMs, 2 * fenceMs)).type, 'done');
      await fleet.deploy('first', createProcessUnit('single'));
      const [{ node = '' } = {}] = await fleet.waitForHealthy(1);
      const [single] = fleet.processes();
      const leader = cluster.ids.find(id => id !== node) ?? '';
      await until(`${leader} to lead`, async () => {
        await cluster.send('POST', '/v1/leader/transfer', JSON.stringify({ to: leader }));
        return (await cluster.leader()) === leader;
      });

      cluster.partition(leader, node);
      // An agent that cannot renew its lease stops the instance within this time.
      await sleep(fenceMs + 2000);
      await fleet.deploy('second', createProcessUnit('web', { replicas: 6 }));
      const instances = await fleet.waitForHealthy(7);
      t.true(instances.some(instance => instance.unit === 'web' && instance.node === node));
      t.true(fleet.processes().some(({ pid }) => pid === single?.pid));
      t.is(await cluster.leader(), leader);
    },
  );
