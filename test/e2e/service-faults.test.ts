import test from 'ava';
import type { Instance } from '../../src/machines/services/instance.ts';
import { createProcessUnit, ServiceCluster } from '../fixtures/service-cluster.ts';
import { until } from '../fixtures/until.ts';

/* Tests process services while servers and agents are killed, restarted and suspended. */

const timeoutMs = 60_000;
const runningPids = (fleet: ServiceCluster): readonly number[] =>
  fleet
    .processes()
    .map(({ pid }) => pid)
    .sort((a, b) => a - b);
const nodeIds = (instances: readonly Instance[]): readonly (string | undefined)[] =>
  instances.map(({ node }) => node);

test.serial(
  'deployed service processes keep their PIDs and are not started twice when all servers are killed and restarted',
  async t => {
    const fleet = await ServiceCluster.start(t);
    const { cluster } = fleet;
    // Use long fencing timeouts, because a server can take seconds to start on a busy machine.
    await fleet.setFencingTimeouts(40_000, 60_500);
    await fleet.deploy('shop', createProcessUnit('web', { replicas: 3 }));
    const instancesBefore = await fleet.waitForHealthy(3);
    const pids = runningPids(fleet);
    await cluster.kill(...cluster.ids);
    for (const id of cluster.ids) cluster.startServer(id);
    const areAllHealthy = async (): Promise<boolean> => {
      const instances = await fleet.instances();
      return instances.length === 3 && instances.every(({ state }) => state === 'healthy');
    };
    await until('all instances to be healthy', () => areAllHealthy().catch(() => false), timeoutMs);
    t.deepEqual(
      (await fleet.instances()).map(({ epoch }) => epoch),
      instancesBefore.map(({ epoch }) => epoch),
    );
    t.deepEqual(runningPids(fleet), pids);
  },
);

test.serial(
  'SIGTERM makes a server move its services to another server without waiting for a timeout, even if its node agent was killed',
  async t => {
    const fleet = await ServiceCluster.start(t);
    // These timeouts are longer than the wait below, so the move cannot depend on them.
    await fleet.setFencingTimeouts(40_000, 60_500);
    await fleet.deploy('shop', createProcessUnit('web'));
    const [{ node = '', id = '' } = {}] = await fleet.waitForHealthy(1);
    // The replacement agent must start without reading the configuration file.
    fleet.cluster.writeInvalidConfig(node);
    process.kill(fleet.agentPid(node), 'SIGKILL');
    fleet.cluster.signal(node, 'SIGTERM');
    t.is(await fleet.cluster.waitForExit(node), 0);
    const hasMoved = async (): Promise<boolean> => {
      const [current] = await fleet.waitForHealthy(1);
      return current?.id === id && current.node !== node;
    };
    t.true(await until('the instance to run on another server', hasMoved, 30_000));
    t.is(fleet.processes().length, 1);
  },
);

test.serial(
  'service processes on a server suspended with SIGSTOP are stopped before they are rescheduled to other servers',
  async t => {
    const fleet = await ServiceCluster.start(t);
    const { cluster } = fleet;
    await fleet.deploy('shop', createProcessUnit('web', { replicas: 3 }));
    const instancesBefore = await fleet.waitForHealthy(3);
    const [{ node = '' } = {}] = instancesBefore;
    const oldEpoch = instancesBefore.find(current => current.node === node)?.epoch;
    cluster.signal(node, 'SIGSTOP');
    // The agent keeps running but loses contact with its server, so it fences its instances.
    const isRescheduled = async () => !nodeIds(await fleet.instances()).includes(node);
    await until(
      'the instances to be rescheduled',
      () => isRescheduled().catch(() => false),
      timeoutMs,
    );
    t.false(fleet.processes().some(({ epoch }) => epoch === oldEpoch));
    cluster.signal(node, 'SIGCONT');
    const instancesAfter = await fleet.waitForHealthy(3);
    t.deepEqual(
      fleet
        .processes()
        .map(({ epoch }) => epoch)
        .sort((a, b) => a - b),
      instancesAfter.map(({ epoch }) => epoch).sort((a, b) => a - b),
    );
  },
);

test.serial(
  'the watchdog kills service processes before they are rescheduled when both server and agent are killed or paused',
  async t => {
    const fleet = await ServiceCluster.start(t);
    const { cluster } = fleet;
    const onServer = (value: string) => [{ label: 'node.id', value, isEqual: true }];
    await fleet.deploy('shop', createProcessUnit('web'));
    const [{ node = '', epoch = 0 } = {}] = await fleet.waitForHealthy(1);
    const kept = createProcessUnit('kept', { mayOverlap: true, constraints: onServer(node) });
    await fleet.deploy('other', kept);
    await fleet.waitForHealthy(2);
    const listEpochs = (name: string) =>
      fleet.processes().flatMap(record => (record.service === name ? record.epoch : []));
    const waitForReplacement = (oldEpoch: number): Promise<Instance> =>
      until(
        'the instance to be rescheduled',
        async () =>
          (await fleet.instances().catch(() => [])).find(
            entry => entry.unit === 'web' && entry.node !== undefined && entry.epoch > oldEpoch,
          ),
        timeoutMs,
      );

    // Like `killall -9 node` on that machine, this also kills the watchdog's Node.js process.
    const pids = [fleet.agentPid(node), await fleet.waitForWatchdog(node)];
    await cluster.kill(node);
    for (const pid of pids) process.kill(pid, 'SIGKILL');
    const replacement = await waitForReplacement(epoch);
    t.false(listEpochs('web').includes(epoch));
    t.is(listEpochs('kept').length, 1, 'x-fence: keep');

    cluster.startServer(node);
    const { node: nextNode = '' } = replacement;
    await fleet.waitForHealthy(2);
    await fleet.waitForWatchdog(nextNode);
    const agent = fleet.agentPid(nextNode);
    await cluster.kill(nextNode);
    process.kill(agent, 'SIGSTOP');
    t.teardown(() => process.kill(agent, 'SIGKILL'));
    await waitForReplacement(replacement.epoch);
    t.false(listEpochs('web').includes(replacement.epoch));
  },
);

test.serial(
  'a server replaces its node agent when the agent hangs, and a service process that died meanwhile is restarted',
  async t => {
    const fleet = await ServiceCluster.start(t);
    await fleet.deploy('shop', createProcessUnit('web'));
    const [{ node = '', epoch = 0 } = {}] = await fleet.waitForHealthy(1);
    const agent = fleet.agentPid(node);
    process.kill(agent, 'SIGSTOP');
    for (const pid of runningPids(fleet)) process.kill(-pid, 'SIGKILL');
    await until('a new agent', () => ![0, agent].includes(fleet.agentPid(node)), timeoutMs);
    const hasRestarted = async (): Promise<boolean> => {
      const [current] = await fleet.waitForHealthy(1);
      return current !== undefined && current.epoch > epoch;
    };
    t.true(await until('the instance to restart', hasRestarted, timeoutMs));
    t.is(fleet.processes().length, 1);
  },
);

test.serial(
  'exactly one instance remains when the leader is killed at any step of moving a service to another server',
  async t => {
    const fleet = await ServiceCluster.start(t);
    const { cluster } = fleet;
    await fleet.setFencingTimeouts(40_000, 60_500);
    await fleet.deploy('shop', createProcessUnit('web'));
    for (const step of ['starting', 'healthy', 'draining'] as const) {
      const [{ id: instance = '' } = {}] = await fleet.waitForHealthy(1);
      const leader = await cluster.leader();
      await fleet.transact({
        op: 'services.move',
        deployment: undefined,
        instance,
        to: undefined,
        by: 'me',
      });
      const hasReachedStep = async () =>
        (await fleet.instances()).some(({ state }) => state === step);
      // The step may finish before polling sees it.
      await until(step, hasReachedStep, 3000).catch(() => undefined);
      await cluster.kill(leader);
      cluster.startServer(leader);
      // The old instance may be the one that remains, if the move's target was the killed leader.
      const hasSingleInstance = async (): Promise<boolean> => {
        const [current] = await fleet.waitForHealthy(1);
        const processes = fleet.processes();
        return processes.length === 1 && processes[0]?.epoch === current?.epoch;
      };
      t.true(await until('exactly one running instance', hasSingleInstance, timeoutMs), step);
    }
  },
);
