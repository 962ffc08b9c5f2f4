import { once } from 'node:events';
import { connect } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { readStartTime } from '../../src/orchestrator/drivers/process/process-record.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { ServiceCluster } from '../fixtures/service-cluster.ts';
import { until } from '../fixtures/until.ts';

/* Tests that the traffic of services does not depend on the servers' processes. */

const timeoutMs = 60_000;
const program =
  "require('node:net').createServer(s => s.on('error', () => {}).pipe(s)).listen(process.env.PORT)";

async function openEcho(port: number) {
  const socket = connect(port, '127.0.0.1').on('error', () => undefined);
  await once(socket, 'connect');
  const echo = async (): Promise<boolean> => {
    socket.write('x');
    const [data] = await once(socket, 'data', { signal: AbortSignal.timeout(10_000) });
    return String(data) === 'x';
  };
  return { socket, echo };
}

/** Runs a service, and opens one connection after another until `stop` returns the errors. */
async function startUnderLoad(t: ExecutionContext, replicas = 3) {
  const fleet = await ServiceCluster.start(t);
  const [port = 0] = await freePorts(1);
  const command = [process.execPath, '-e', program];
  const web = { command, ports: [`${port}:80`], restart: 'always', deploy: { replicas } };
  const file = { name: 'shop', 'x-service-type': 'Process', services: { web } };
  await fleet.sendCompose('n0', JSON.stringify(file));
  const instances = await fleet.waitForHealthy(replicas);
  const errors: string[] = [];
  const load = { isRunning: true };
  const request = async (): Promise<void> => {
    const { socket, echo } = await openEcho(port);
    await echo().finally(() => socket.destroy());
  };
  const loop = (async () => {
    for (; load.isRunning; await wait(20))
      await request().catch(error => errors.push(error.message));
  })();
  const stop = async (): Promise<string[]> => {
    load.isRunning = false;
    await loop;
    return errors;
  };
  t.teardown(async () => void (await stop()));
  return { fleet, instances, stop, held: await openEcho(port) };
}

async function restart(fleet: ServiceCluster, id: string, whileStopped: () => unknown) {
  const readNode = async () => {
    const { answer } = await fleet.client.query(
      'services.nodes',
      {},
      { consistency: 'lease' },
      10_000,
    );
    return answer.nodes.find(({ name }) => name === id);
  };
  const { incarnation = 0 } = (await readNode()) ?? {};
  fleet.cluster.signal(id, 'SIGTERM');
  await fleet.cluster.waitForExit(id);
  await whileStopped();
  fleet.cluster.startServer(id);
  const isBack = async (): Promise<boolean> => {
    const node = await readNode().catch(() => undefined);
    return (
      node !== undefined && node.incarnation > incarnation && node.standing?.drivers.length === 1
    );
  };
  await until(`the agent of ${id}`, isBack, timeoutMs);
}

test.serial(
  'a slow rolling restart keeps the agents, the replicas and their connections',
  async t => {
    const { fleet, instances, stop, held } = await startUnderLoad(t);
    const { ids } = fleet.cluster;
    const agents = ids.map(id => fleet.agentPid(id));
    // The first pause outlasts the 8 s after which a silent server loses its replicas.
    for (const id of ids) await restart(fleet, id, () => wait(id === 'n0' ? 11_000 : 0));
    t.true(await held.echo());
    t.deepEqual(await stop(), []);
    t.deepEqual(
      ids.map(id => fleet.agentPid(id)),
      agents,
    );
    t.deepEqual(
      (await fleet.waitForHealthy(3)).map(({ epoch }) => epoch),
      instances.map(({ epoch }) => epoch),
    );
    // The agents start instances again.
    await fleet.transact({
      op: 'services.scale',
      name: 'shop',
      service: 'web',
      replicas: 6,
      by: 'me',
    });
    t.is(new Set((await fleet.waitForHealthy(6)).map(({ node }) => node)).size, 3);
  },
);

test.serial(
  'a server with other settings gets a new agent, and the old one exits with its last connection',
  async t => {
    const { fleet, instances, stop, held } = await startUnderLoad(t);
    const { ids } = fleet.cluster;
    const agents = ids.map(id => fleet.agentPid(id));
    process.env['RESTART_TEST'] = 'changed';
    t.teardown(() => void delete process.env['RESTART_TEST']);
    for (const id of ids) await restart(fleet, id, () => undefined);
    t.deepEqual(await stop(), []);
    t.false(ids.some(id => agents.includes(fleet.agentPid(id))));
    t.deepEqual(
      (await fleet.waitForHealthy(3)).map(({ epoch }) => epoch),
      instances.map(({ epoch }) => epoch),
    );
    const countOld = (): number => agents.filter(pid => readStartTime(pid) !== undefined).length;
    await until('the idle agents to exit', () => countOld() === 1, timeoutMs);
    t.true(await held.echo());
    held.socket.destroy();
    await until('the last old agent to exit', () => countOld() === 0, timeoutMs);
  },
);

test.serial('the replicas spread again when a crashed server returns', async t => {
  const { fleet, stop } = await startUnderLoad(t);
  const countNodes = async (): Promise<number> =>
    new Set((await fleet.waitForHealthy(3)).map(({ node }) => node)).size;
  await fleet.cluster.kill('n1');
  await until('a replacement', async () => (await countNodes()) === 2, timeoutMs);
  fleet.cluster.startServer('n1');
  await until('three servers', async () => (await countNodes()) === 3, timeoutMs);
  t.deepEqual(await stop(), []);
});

test.serial('a single instance moves before its server stops, and fails no request', async t => {
  const { fleet, stop } = await startUnderLoad(t, 1);
  for (let round = 0; round < 2; round += 1) {
    const [{ node = '', id = '' } = {}] = await fleet.waitForHealthy(1);
    await restart(fleet, node, async () => {
      // A restarted instance would keep its ID.
      const others = (await fleet.instances()).filter(instance => instance.id !== id);
      t.like(others, [{ state: 'healthy' }]);
    });
  }
  t.deepEqual(await stop(), []);
});
