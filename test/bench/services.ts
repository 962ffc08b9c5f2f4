import { setTimeout as wait } from 'node:timers/promises';
import type { Instance } from '../../src/machines/services/instance.ts';
import { createProcessUnit, ServiceCluster } from '../fixtures/service-cluster.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { until } from '../fixtures/until.ts';
import { formatMedian, print } from './measure.ts';
import { readCpuTimeUs } from './queue-targets.ts';

/*
 * `npm run bench -- services 20`: measures deployment latency, idle overhead, failover, and
 * draining a node that runs a third of 1,000 instances. The argument is the number of SIGSTOP
 * trials.
 */

const timeoutMs = 120_000;
const sleepCompose = (name: string): string =>
  `name: ${name}\nServiceType: Process\nservices:\n  ${name}: {command: sleep 3600}\n`;
const thousandReplicasCompose = `name: many\nServiceType: Mock\nservices:\n  web: {deploy: {replicas: 1000}}\n`;

export async function benchServices(countText = '20'): Promise<void> {
  const scope = new TeardownScope();
  const workloads = {
    drivers: ['process', 'mock'],
    allow: { commands: [process.execPath, 'sleep'] },
  };
  try {
    const fleet = await ServiceCluster.start(scope, workloads);
    await deploySequentially(fleet);
    await deployConcurrently(fleet);
    await measureIdle(fleet);
    await measureFailover(fleet, 5);
    await measureFencing(fleet, Number(countText));
    await drainThousand(fleet);
  } finally {
    await scope.end();
  }
}

async function measureMs(run: () => Promise<unknown>): Promise<number> {
  const beganAtMs = performance.now();
  await run();
  return performance.now() - beganAtMs;
}

async function removeAll(fleet: ServiceCluster, names: readonly string[]): Promise<void> {
  await fleet.transact(
    ...names.map(name => ({ op: 'services.remove' as const, name, by: 'bench' })),
  );
  const isEmpty = async () => (await fleet.instances()).length === 0;
  await until('all instances to be removed', isEmpty, timeoutMs);
}

/** Deploys services one at a time through each server's TCP port, with plain puts as a baseline. */
async function deploySequentially(fleet: ServiceCluster): Promise<void> {
  const { cluster } = fleet;
  const names = Array.from({ length: 30 }, (_, index) => `one-${index}`);
  const [puts, accepted, started]: [number[], number[], number[]] = [[], [], []];
  for (const [index, name] of names.entries()) {
    puts.push(await measureMs(() => cluster.put([{ name }])));
    const id = cluster.ids[index % cluster.ids.length] ?? '';
    accepted.push(await measureMs(() => fleet.sendCompose(id, sleepCompose(name))));
    started.push(await measureMs(() => until(name, () => index < fleet.processes().length)));
  }
  print('put of one object', `${formatMedian(puts.slice(5), 1)} ms`);
  print('compose file over TCP, until accepted', `${formatMedian(accepted.slice(5), 1)} ms`);
  print('from acceptance to a running process', `${formatMedian(started.slice(5), 0)} ms`);
  await removeAll(fleet, names);
}

async function deployConcurrently(fleet: ServiceCluster): Promise<void> {
  const { cluster } = fleet;
  const names = Array.from({ length: 100 }, (_, index) => `at-once-${index}`);
  const { term } = await cluster.view();
  let responses: readonly string[] = [];
  const tookMs = await measureMs(async () => {
    responses = await Promise.all(
      names.map((name, index) =>
        fleet.sendCompose(cluster.ids[index % 3] ?? '', sleepCompose(name)),
      ),
    );
    await until('all instances to run', () => fleet.processes().length >= names.length, timeoutMs);
  });
  await wait(3000);
  const running = fleet.processes().map(({ instance }) => instance);
  const nodes = (await fleet.instances()).map(({ node }) => node);
  const perNode = cluster.ids.map(id => nodes.filter(node => node === id).length);
  print('100 compose files at once, until all run', `${(tookMs / 1000).toFixed(1)} s`);
  const accepted = responses.filter(response => /^accepted \S+ \S+ -> n/.test(response)).length;
  const duplicates = running.length - new Set(running).size;
  const terms = (await cluster.view()).term - term;
  print(
    'accepted, running, duplicates, new terms',
    `${accepted}, ${running.length}, ${duplicates}, ${terms}`,
  );
  print('instances per server', perNode.join(', '));
  await removeAll(fleet, names);
}

/** Measures the CPU use and log growth caused by 20 idle instances. */
async function measureIdle(fleet: ServiceCluster): Promise<void> {
  const { cluster } = fleet;
  await fleet.deploy('idle', createProcessUnit('idle', { replicas: 20 }));
  await fleet.waitForHealthy(20);
  const seconds = 30;
  const sample = async () => ({
    servers: cluster.ids.map(id => readCpuTimeUs([cluster.process(id)])),
    agents: cluster.ids.map(id => readCpuTimeUs([{ pid: fleet.agentPid(id) }])),
    index: (await cluster.view()).commit_index ?? 0,
  });
  await wait(5000);
  const sampleBefore = await sample();
  await wait(seconds * 1000);
  const sampleAfter = await sample();
  const shares = (group: 'servers' | 'agents'): string =>
    sampleAfter[group]
      .map((us, index) => ((us - (sampleBefore[group][index] ?? 0)) / seconds / 1e4).toFixed(1))
      .join(', ');
  print('20 idle instances, % of a core: servers', shares('servers'));
  print('20 idle instances, % of a core: agents', shares('agents'));
  print('log entries per second', ((sampleAfter.index - sampleBefore.index) / seconds).toFixed(2));
  await removeAll(fleet, ['idle']);
}

async function measureFailover(fleet: ServiceCluster, count: number): Promise<void> {
  const { cluster } = fleet;
  await fleet.deploy('shop', createProcessUnit('web', { replicas: 3 }));
  const tookMs: number[] = [];
  for (let trial = 0; trial < count; trial += 1) {
    const id = cluster.ids[trial % 3] ?? '';
    await fleet.waitForHealthy(3);
    tookMs.push(
      await measureMs(async () => {
        await cluster.kill(id);
        await until(
          'elsewhere',
          async () => areHealthyElsewhere(await listInstances(fleet), id),
          timeoutMs,
        );
      }),
    );
    cluster.startServer(id);
    await until(
      'the node to rejoin',
      async () => (await fleet.countNodes().catch(() => 0)) === 3,
      timeoutMs,
    );
  }
  print('kill -9 of a server, until services are healthy', `${formatMedian(tookMs, 0)} ms`);
  await removeAll(fleet, ['shop']);
}

const listInstances = (fleet: ServiceCluster): Promise<readonly Instance[]> =>
  fleet.instances().catch(() => []);
const areHealthyElsewhere = (instances: readonly Instance[], id: string): boolean =>
  instances.length === 3 &&
  instances.every(({ state, node }) => state === 'healthy' && node !== id);

/** Polls every 5 ms, which is often enough not to miss a short-lived process. */
async function pollUntil(condition: () => boolean): Promise<void> {
  while (!condition()) await wait(5);
}

/**
 * Suspends a server repeatedly and checks that its instance stops before the replacement starts.
 * Short timeouts keep the trials fast.
 */
async function measureFencing(fleet: ServiceCluster, count: number): Promise<void> {
  const { cluster } = fleet;
  await fleet.setFencingTimeouts(2000, 3500);
  await fleet.deploy('shop', createProcessUnit('web'));
  let duplicates = 0;
  const stopTimesMs: number[] = [];
  for (let trial = 0; trial < count; trial += 1) {
    const [{ node = '', epoch = 0 } = {}] = await fleet.waitForHealthy(1);
    let hasOverlap = false;
    /** True once the old process has exited. Its replacement may start about 30 ms later. */
    const hasExited = (): boolean => {
      const running = fleet.processes().map(instance => instance.epoch);
      hasOverlap ||= running.length > 1;
      return !running.includes(epoch);
    };
    const isReplaced = (): boolean => hasExited() && fleet.processes().length === 1;
    cluster.signal(node, 'SIGSTOP');
    stopTimesMs.push(await measureMs(() => pollUntil(hasExited)));
    await pollUntil(isReplaced);
    if (hasOverlap) duplicates += 1;
    cluster.signal(node, 'SIGCONT');
    await until(
      'the node to rejoin',
      async () => (await fleet.countNodes().catch(() => 0)) === 3,
      timeoutMs,
    );
  }
  print(
    `SIGSTOP until the instance stops, ${count} trials`,
    `${formatMedian(stopTimesMs, 0)} ms (limit 3500)`,
  );
  print('trials with overlapping instances', `${duplicates}`);
  await fleet.setFencingTimeouts(5000, 8000);
  await removeAll(fleet, ['shop']);
}

async function drainThousand(fleet: ServiceCluster): Promise<void> {
  const [id = ''] = fleet.cluster.ids;
  const deployMs = await measureMs(async () => {
    await fleet.sendCompose(id, thousandReplicasCompose);
    await fleet.waitForHealthy(1000);
  });
  print('1,000 mock instances, until all are healthy', `${(deployMs / 1000).toFixed(1)} s`);
  const isEmpty = async (): Promise<boolean> => {
    const instances = await listInstances(fleet);
    return (
      instances.length === 1000 &&
      instances.every(instance => instance.node !== id && instance.state === 'healthy')
    );
  };
  const drainMs = await measureMs(async () => {
    await fleet.transact({ op: 'services.mark', node: id, as: 'draining', by: 'bench' });
    await until('the node to drain', isEmpty, 10 * timeoutMs);
  });
  print('drain a node with a third of the instances', `${(drainMs / 1000).toFixed(1)} s`);
}
