import { setTimeout as wait } from 'node:timers/promises';
import type { Instance } from '../../src/machines/services/instance.ts';
import { Fleet, unitOf } from '../fixtures/fleet.ts';
import { Owner } from '../fixtures/owner.ts';
import { until } from '../fixtures/until.ts';
import { cpuOfProcesses } from './job-peers.ts';
import { print, told } from './measured.ts';

/*
 * `npm run bench -- services 20`: measures deployment latency, idle overhead, failover, and
 * draining a node that runs a third of 1,000 instances. The argument is the number of SIGSTOP
 * trials.
 */

const patienceMs = 120_000;
const sleeper = (name: string): string =>
  `name: ${name}\nServiceType: Process\nservices:\n  ${name}: {command: sleep 3600}\n`;
const thousand = `name: many\nServiceType: Mock\nservices:\n  web: {deploy: {replicas: 1000}}\n`;

export async function benchServices(countText = '20'): Promise<void> {
  const owner = new Owner();
  const workloads = {
    drivers: ['process', 'mock'],
    allow: { commands: [process.execPath, 'sleep'] },
  };
  try {
    const fleet = await Fleet.start(owner, workloads);
    await deploySingly(fleet);
    await deployAtOnce(fleet);
    await rest(fleet);
    await loseServers(fleet, 5);
    await standStill(fleet, Number(countText));
    await drainThousand(fleet);
  } finally {
    await owner.end();
  }
}

async function timed(run: () => Promise<unknown>): Promise<number> {
  const beganAtMs = performance.now();
  await run();
  return performance.now() - beganAtMs;
}

async function removeAll(fleet: Fleet, names: readonly string[]): Promise<void> {
  await fleet.say(...names.map(name => ({ op: 'services.remove' as const, name, by: 'bench' })));
  const isEmpty = async () => (await fleet.instances()).length === 0;
  await until('all instances to be removed', isEmpty, patienceMs);
}

/** Deploys services one at a time through each server's TCP port, with plain puts as a baseline. */
async function deploySingly(fleet: Fleet): Promise<void> {
  const { cluster } = fleet;
  const names = Array.from({ length: 30 }, (_, place) => `one-${place}`);
  const [puts, accepted, started]: [number[], number[], number[]] = [[], [], []];
  for (const [place, name] of names.entries()) {
    puts.push(await timed(() => cluster.put([{ name }])));
    const id = cluster.ids[place % cluster.ids.length] ?? '';
    accepted.push(await timed(() => fleet.send(id, sleeper(name))));
    started.push(await timed(() => until(name, () => place < fleet.processes().length)));
  }
  print('put of one object', `${told(puts.slice(5), 1)} ms`);
  print('compose file over TCP, until accepted', `${told(accepted.slice(5), 1)} ms`);
  print('from acceptance to a running process', `${told(started.slice(5), 0)} ms`);
  await removeAll(fleet, names);
}

async function deployAtOnce(fleet: Fleet): Promise<void> {
  const { cluster } = fleet;
  const names = Array.from({ length: 100 }, (_, place) => `at-once-${place}`);
  const { term } = await cluster.view();
  let answers: readonly string[] = [];
  const tookMs = await timed(async () => {
    answers = await Promise.all(
      names.map((name, place) => fleet.send(cluster.ids[place % 3] ?? '', sleeper(name))),
    );
    await until('all instances to run', () => fleet.processes().length >= names.length, patienceMs);
  });
  await wait(3000);
  const running = fleet.processes().map(({ instance }) => instance);
  const nodes = (await fleet.instances()).map(({ node }) => node);
  const perNode = cluster.ids.map(id => nodes.filter(node => node === id).length);
  print('100 compose files at once, until all run', `${(tookMs / 1000).toFixed(1)} s`);
  const accepted = answers.filter(answer => /^accepted \S+ \S+ -> n/.test(answer)).length;
  const doubled = running.length - new Set(running).size;
  const terms = (await cluster.view()).term - term;
  print(
    'accepted, running, duplicates, new terms',
    `${accepted}, ${running.length}, ${doubled}, ${terms}`,
  );
  print('instances per server', perNode.join(', '));
  await removeAll(fleet, names);
}

/** Measures the CPU use and log growth caused by 20 idle instances. */
async function rest(fleet: Fleet): Promise<void> {
  const { cluster } = fleet;
  await fleet.deploy('idle', unitOf('idle', { replicas: 20 }));
  await fleet.areWell(20);
  const seconds = 30;
  const look = async () => ({
    servers: cluster.ids.map(id => cpuOfProcesses([cluster.process(id)])),
    agents: cluster.ids.map(id => cpuOfProcesses([{ pid: fleet.agentOf(id) }])),
    index: (await cluster.view()).commit_index ?? 0,
  });
  await wait(5000);
  const before = await look();
  await wait(seconds * 1000);
  const after = await look();
  const shares = (of: 'servers' | 'agents'): string =>
    after[of].map((us, at) => ((us - (before[of][at] ?? 0)) / seconds / 1e4).toFixed(1)).join(', ');
  print('20 idle instances, % of a core: servers', shares('servers'));
  print('20 idle instances, % of a core: agents', shares('agents'));
  print('log entries per second', ((after.index - before.index) / seconds).toFixed(2));
  await removeAll(fleet, ['idle']);
}

async function loseServers(fleet: Fleet, count: number): Promise<void> {
  const { cluster } = fleet;
  await fleet.deploy('shop', unitOf('web', { replicas: 3 }));
  const tookMs: number[] = [];
  for (let turn = 0; turn < count; turn += 1) {
    const id = cluster.ids[turn % 3] ?? '';
    await fleet.areWell(3);
    tookMs.push(
      await timed(async () => {
        await cluster.kill(id);
        await until('elsewhere', async () => areWellWithout(await seen(fleet), id), patienceMs);
      }),
    );
    cluster.startServer(id);
    await until(
      'the node to rejoin',
      async () => (await fleet.nodes().catch(() => 0)) === 3,
      patienceMs,
    );
  }
  print('kill -9 of a server, until services are healthy', `${told(tookMs, 0)} ms`);
  await removeAll(fleet, ['shop']);
}

const seen = (fleet: Fleet): Promise<readonly Instance[]> => fleet.instances().catch(() => []);
const areWellWithout = (all: readonly Instance[], id: string): boolean =>
  all.length === 3 && all.every(({ state, node }) => state === 'healthy' && node !== id);

/** Polls every 5 ms, which is often enough not to miss a short-lived process. */
async function closely(look: () => boolean): Promise<void> {
  while (!look()) await wait(5);
}

/**
 * Suspends a server repeatedly and checks that its instance stops before the replacement starts.
 * Short timeouts keep the trials fast.
 */
async function standStill(fleet: Fleet, count: number): Promise<void> {
  const { cluster } = fleet;
  await fleet.silence(2000, 3500);
  await fleet.deploy('shop', unitOf('web'));
  let doubled = 0;
  const goneMs: number[] = [];
  for (let turn = 0; turn < count; turn += 1) {
    const [{ node = '', epoch = 0 } = {}] = await fleet.areWell(1);
    let isDoubled = false;
    /** True once the old process has exited. Its replacement may start about 30 ms later. */
    const isGone = (): boolean => {
      const running = fleet.processes().map(one => one.epoch);
      isDoubled ||= running.length > 1;
      return !running.includes(epoch);
    };
    const isSucceeded = (): boolean => isGone() && fleet.processes().length === 1;
    cluster.signal(node, 'SIGSTOP');
    goneMs.push(await timed(() => closely(isGone)));
    await closely(isSucceeded);
    if (isDoubled) doubled += 1;
    cluster.signal(node, 'SIGCONT');
    await until(
      'the node to rejoin',
      async () => (await fleet.nodes().catch(() => 0)) === 3,
      patienceMs,
    );
  }
  print(`SIGSTOP until the instance stops, ${count} trials`, `${told(goneMs, 0)} ms (limit 3500)`);
  print('trials with overlapping instances', `${doubled}`);
  await fleet.silence(5000, 8000);
  await removeAll(fleet, ['shop']);
}

async function drainThousand(fleet: Fleet): Promise<void> {
  const [id = ''] = fleet.cluster.ids;
  const deployMs = await timed(async () => {
    await fleet.send(id, thousand);
    await fleet.areWell(1000);
  });
  print('1,000 mock instances, until all are healthy', `${(deployMs / 1000).toFixed(1)} s`);
  const isEmpty = async (): Promise<boolean> => {
    const all = await seen(fleet);
    return all.length === 1000 && all.every(one => one.node !== id && one.state === 'healthy');
  };
  const drainMs = await timed(async () => {
    await fleet.say({ op: 'services.mark', node: id, as: 'draining', by: 'bench' });
    await until('the node to drain', isEmpty, 10 * patienceMs);
  });
  print('drain a node with a third of the instances', `${(drainMs / 1000).toFixed(1)} s`);
}
