import test from 'ava';
import type { Instance } from '../../src/machines/services/instance.ts';
import { Fleet, unitOf } from '../fixtures/fleet.ts';
import { until } from '../fixtures/until.ts';

/* Tests process services while servers and agents are killed, restarted and suspended. */

const patienceMs = 60_000;
const pidsOf = (fleet: Fleet): readonly number[] =>
  fleet
    .processes()
    .map(({ pid }) => pid)
    .sort((a, b) => a - b);
const nodesOf = (all: readonly Instance[]): readonly (string | undefined)[] =>
  all.map(({ node }) => node);

test.serial('running instances are adopted, not duplicated, after all servers restart', async t => {
  const fleet = await Fleet.start(t);
  const { cluster } = fleet;
  // Use long fencing timeouts, because a server can take seconds to start on a busy machine.
  await fleet.silence(40_000, 60_500);
  await fleet.deploy('shop', unitOf('web', { replicas: 3 }));
  const before = await fleet.areWell(3);
  const pids = pidsOf(fleet);
  await cluster.kill(...cluster.ids);
  for (const id of cluster.ids) cluster.startServer(id);
  const isSame = async (): Promise<boolean> => {
    const all = await fleet.instances();
    return all.length === 3 && all.every(({ state }) => state === 'healthy');
  };
  await until('all instances to be healthy', () => isSame().catch(() => false), patienceMs);
  t.deepEqual(
    (await fleet.instances()).map(({ epoch }) => epoch),
    before.map(({ epoch }) => epoch),
  );
  t.deepEqual(pidsOf(fleet), pids);
});

test.serial(
  'a graceful shutdown moves services immediately, even if the agent was killed',
  async t => {
    const fleet = await Fleet.start(t);
    // These timeouts are longer than the wait below, so the move cannot depend on them.
    await fleet.silence(40_000, 60_500);
    await fleet.deploy('shop', unitOf('web'));
    const [{ node = '', id = '' } = {}] = await fleet.areWell(1);
    // The replacement agent must start without reading the configuration file.
    fleet.cluster.breakFile(node);
    process.kill(fleet.agentOf(node), 'SIGKILL');
    fleet.cluster.signal(node, 'SIGTERM');
    t.is(await fleet.cluster.exitOf(node), 0);
    const elsewhere = async (): Promise<boolean> => {
      const [one] = await fleet.areWell(1);
      return one?.id === id && one.node !== node;
    };
    t.true(await until('the instance to run on another server', elsewhere, 30_000));
    t.is(fleet.processes().length, 1);
  },
);

test.serial('the instances of a suspended server stop before they are rescheduled', async t => {
  const fleet = await Fleet.start(t);
  const { cluster } = fleet;
  await fleet.deploy('shop', unitOf('web', { replicas: 3 }));
  const before = await fleet.areWell(3);
  const [{ node = '' } = {}] = before;
  const old = before.find(one => one.node === node)?.epoch;
  cluster.signal(node, 'SIGSTOP');
  // The agent keeps running but loses contact with its server, so it fences its instances.
  const isElsewhere = async () => !nodesOf(await fleet.instances()).includes(node);
  await until(
    'the instances to be rescheduled',
    () => isElsewhere().catch(() => false),
    patienceMs,
  );
  t.false(fleet.processes().some(({ epoch }) => epoch === old));
  cluster.signal(node, 'SIGCONT');
  const after = await fleet.areWell(3);
  t.deepEqual(
    fleet
      .processes()
      .map(({ epoch }) => epoch)
      .sort((a, b) => a - b),
    after.map(({ epoch }) => epoch).sort((a, b) => a - b),
  );
});

test.serial('a suspended agent is replaced, and a dead instance is then restarted', async t => {
  const fleet = await Fleet.start(t);
  await fleet.deploy('shop', unitOf('web'));
  const [{ node = '', epoch = 0 } = {}] = await fleet.areWell(1);
  const agent = fleet.agentOf(node);
  process.kill(agent, 'SIGSTOP');
  for (const pid of pidsOf(fleet)) process.kill(-pid, 'SIGKILL');
  await until('a new agent', () => ![0, agent].includes(fleet.agentOf(node)), patienceMs);
  const isAgainWell = async (): Promise<boolean> => {
    const [one] = await fleet.areWell(1);
    return one !== undefined && one.epoch > epoch;
  };
  t.true(await until('the instance to restart', isAgainWell, patienceMs));
  t.is(fleet.processes().length, 1);
});

test.serial(
  'exactly one instance remains when the leader is killed at any step of a move',
  async t => {
    const fleet = await Fleet.start(t);
    const { cluster } = fleet;
    await fleet.silence(40_000, 60_500);
    await fleet.deploy('shop', unitOf('web'));
    for (const step of ['starting', 'healthy', 'draining'] as const) {
      const [{ id: instance = '' } = {}] = await fleet.areWell(1);
      const leader = await cluster.leader();
      await fleet.say({
        op: 'services.move',
        deployment: undefined,
        instance,
        to: undefined,
        by: 'me',
      });
      const isThere = async () => (await fleet.instances()).some(({ state }) => state === step);
      // The step may finish before polling sees it.
      await until(step, isThere, 3000).catch(() => undefined);
      await cluster.kill(leader);
      cluster.startServer(leader);
      // The old instance may be the one that remains, if the move's target was the killed leader.
      const isOne = async (): Promise<boolean> => {
        const [one] = await fleet.areWell(1);
        const running = fleet.processes();
        return running.length === 1 && running[0]?.epoch === one?.epoch;
      };
      t.true(await until('exactly one running instance', isOne, patienceMs), step);
    }
  },
);
