import test, { type ExecutionContext } from 'ava';
import { freePorts } from '../fixtures/free-ports.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

type Readiness = {
  readonly status: unknown;
  readonly code?: string;
  readonly reason?: string;
  readonly leader?: string;
  readonly health?: string;
};

/** Starts three servers that host gateways, and the standalone gateway `client`. */
async function start(t: ExecutionContext) {
  const cluster = await TestCluster.create(t, { hasProxies: true });
  const ports = await freePorts(cluster.ids.length);
  for (const [index, id] of cluster.ids.entries()) {
    cluster.extraFlags.set(id, ['--http', String(ports[index])]);
    cluster.startServer(id);
  }
  cluster.startGateway();
  const probe = async (id: string): Promise<Readiness> => {
    const port = ports[cluster.ids.indexOf(id)] ?? cluster.gatewayPort;
    return (await (await fetch(`http://127.0.0.1:${port}/readyz`)).json()) as Readiness;
  };
  for (const id of [...cluster.ids, 'client'])
    await until(`${id} to be ready`, () =>
      probe(id).then(
        ({ health }) => health === 'GREEN',
        () => false,
      ),
    );
  const leader = await cluster.leader();
  return { cluster, probe, leader, followers: cluster.ids.filter(id => id !== leader) };
}

test.serial('/readyz responds before a silent peer does', async t => {
  const { cluster, probe, followers } = await start(t);
  const [silent = '', healthy = ''] = followers;
  cluster.signal(silent, 'SIGSTOP');
  // The status waits for every server, so it serves as the clock.
  let probeCount = 0;
  const status = cluster.view().then(() => probeCount);
  for (; probeCount < 4; probeCount += 1)
    t.is((await probe(probeCount % 2 === 0 ? healthy : 'client')).status, 'ready');
  t.is(await status, 4);
  await until(
    'the gossip to expire',
    async () => (await probe(healthy)).reason === `${silent} cannot be reached`,
  );
});

test.serial('the followers and a standalone gateway stay ready during an election', async t => {
  const { cluster, probe, leader, followers } = await start(t);
  cluster.signal(leader, 'SIGSTOP');
  const codes = new Set<string | undefined>();
  await until('a new leader', async () => {
    const responses = await Promise.all([...followers, 'client'].map(probe));
    for (const { code } of responses) codes.add(code);
    return responses.every(response => followers.includes(response.leader ?? ''));
  });
  t.deepEqual([...codes], [undefined]);
});

test.serial('a leader that is cut off from the majority is unready until it returns', async t => {
  const { cluster, probe, leader, followers } = await start(t);
  for (const id of followers) cluster.partition(leader, id);
  await until('a 503', async () => (await probe(leader)).code === 'noLeader');
  for (const id of [...followers, 'client']) t.is((await probe(id)).status, 'ready');
  for (const id of followers) cluster.heal(leader, id);
  await until('readiness', async () => (await probe(leader)).status === 'ready');
});
