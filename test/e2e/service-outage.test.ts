import test from 'ava';
import { freePorts } from '../fixtures/free-ports.ts';
import { ServiceCluster, serverProgram } from '../fixtures/service-cluster.ts';
import { until } from '../fixtures/until.ts';

/* Tests that process services outlive the majority and their own server. */

const timeoutMs = 60_000;
/** The cluster waits this long for a server that was stopped on purpose. */
const restartMaxMs = 120_000;
const command = [process.execPath, '-e', serverProgram];

const listPids = (fleet: ServiceCluster, name: string): readonly number[] =>
  fleet.processes().flatMap(({ service, pid }) => (service === name ? pid : []));

const answers = (port: number): Promise<boolean> =>
  fetch(`http://127.0.0.1:${port}`, { signal: AbortSignal.timeout(5000) }).then(
    ({ ok }) => ok,
    () => false,
  );

test.serial(
  'replicas outlive the majority, and the surplus is removed when it returns',
  async t => {
    t.timeout(restartMaxMs + 3 * timeoutMs);
    const fleet = await ServiceCluster.start(t);
    const { cluster } = fleet;
    const [port = 0] = await freePorts(1);
    const services = {
      web: { command, ports: [`${port}:80`], deploy: { replicas: 3 } },
      single: { command, ports: ['80'], restart: 'always' },
    };
    const file = { name: 'shop', 'x-service-type': 'Process', services };
    t.regex(await fleet.sendCompose('n0', JSON.stringify(file)), /accepted web/);
    const instances = await fleet.waitForHealthy(4);
    const { node: survivor = '' } = instances.find(({ unit }) => unit === 'web') ?? {};
    const others = cluster.ids.filter(id => id !== survivor);
    const pids = listPids(fleet, 'web');

    await cluster.kill(...others);
    await until(
      'the single instance to stop',
      () => listPids(fleet, 'single').length === 0,
      timeoutMs,
    );
    t.deepEqual(listPids(fleet, 'web'), pids);
    t.true(await answers(port));

    cluster.signal(survivor, 'SIGTERM');
    t.is(await cluster.waitForExit(survivor), 0);
    t.deepEqual(listPids(fleet, 'web'), pids);

    for (const id of others) cluster.startServer(id);
    await until('a replacement', () => listPids(fleet, 'web').length > 3, restartMaxMs + timeoutMs);
    await fleet.waitForHealthy(4);
    cluster.startServer(survivor);
    await until('the surplus to stop', () => listPids(fleet, 'web').length === 3, timeoutMs);
    t.true(await answers(port));
  },
);

test.serial('workloads.fence keeps a single instance running without its server', async t => {
  const fleet = await ServiceCluster.start(t, {
    allow: { commands: [process.execPath] },
    fence: 'keep',
  });
  const file = {
    name: 'shop',
    ServiceType: 'Process',
    services: { single: { command, ports: ['80'] } },
  };
  await fleet.sendCompose('n0', JSON.stringify(file));
  const [{ node = '' } = {}] = await fleet.waitForHealthy(1);
  fleet.cluster.signal(node, 'SIGTERM');
  t.true(await until('a second copy', () => fleet.processes().length === 2, timeoutMs));
});
