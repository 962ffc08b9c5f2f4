import { ClusterClient } from '../../../src/client/cluster-client.ts';
import { Client } from '../../../src/sdk/client/client.ts';
import { GrpcTransport } from '../../../src/sdk/client/transport/grpc-transport.ts';
import { createClient } from '../../../src/sdk/client.ts';
import { Session } from '../../../src/sdk/session/session.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../../fixtures/release-build.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';

const timeoutMs = 30_000;
const entries = Array.from({ length: 50 }, () => ({ text: 'x'.repeat(1000) }));

/** Appends before and after the start of a consumer, and returns what it and a read have found. */
async function countEntries({ log }: Client, stream: string): Promise<number[]> {
  await log.append(entries, { stream });
  const stop = new AbortController();
  const handled: unknown[] = [];
  const options = { stream, limit: 20, signal: stop.signal };
  const consuming = log.consume(stream, batch => void handled.push(...batch), options);
  await until('the backlog', () => handled.length >= entries.length);
  await log.append(entries, { stream });
  await until('the new entries', () => handled.length >= 2 * entries.length);
  stop.abort();
  await consuming.catch(() => undefined);
  return [handled.length, (await log.read({ stream })).entries.length];
}

/** Returns a client that takes a server for the nearest, as if it ran in that process. */
async function connectBeside(cluster: TestCluster, id: string): Promise<ClusterClient> {
  const response = await cluster.fetch('/v1/endpoints');
  const { cluster: clusterName } = (await response.json()) as { cluster: string };
  const servers = cluster.ids.map(server => cluster.addressOf(server));
  return new ClusterClient(
    { clusterName, servers, pendingMaxBytes: 2 ** 20, stallMs: 1000, connectsAtOnce: false },
    { localServer: { id, call: () => undefined } },
  );
}

testUnless(missingRelease('0.9.0'))(
  'pages and consumers work beside a follower while it, its gateway or the leader is 0.9.0',
  async t => {
    const { main } = buildRelease('0.9.0');
    const cluster = await TestCluster.create(t, { count: 4, timing: 'default' });
    const ports = await freePorts(cluster.ids.length);
    for (const [at, id] of cluster.ids.entries()) {
      cluster.extraFlags.set(id, ['--http', String(ports[at])]);
      cluster.startServer(id, [], at < 2 ? main : undefined);
    }
    cluster.startGateway();
    await cluster.waitForHealth('GREEN');
    const [oldLeader = '', oldFollower = '', newLeader = '', newFollower = ''] = cluster.ids;

    for (const [leader, follower, supplier] of [
      [oldLeader, oldFollower, oldLeader],
      [oldLeader, newFollower, oldLeader],
      [newLeader, oldFollower, oldFollower],
      [newLeader, newFollower, newFollower],
    ] as const) {
      const near = await connectBeside(cluster, follower);
      const endpoints = [`http://127.0.0.1:${ports[cluster.ids.indexOf(follower)]}`];
      const clients = [
        new Client(new Session(new GrpcTransport(near), { timeoutMs, onRetry: undefined })),
        createClient({ endpoints, timeoutMs }),
      ];
      if ((await cluster.leader()) !== leader) await near.transferLeadership(leader, timeoutMs);
      for (const [at, client] of clients.entries()) {
        t.teardown(() => client.close());
        t.deepEqual(await countEntries(client, `${leader}-${follower}-${at}`), [100, 100]);
      }
      const findServer = async (options: object): Promise<string> =>
        (await near.readEntries({ from: 1, limit: entries.length, ...options }, timeoutMs)).server;
      await until(`a page from ${supplier}`, async () => (await findServer({})) === supplier);
      const bounded = { consistency: 'bounded', maxStalenessMs: 5000 };
      await until(
        `a bounded page from ${follower}`,
        async () => (await findServer(bounded)) === follower,
      );
    }
  },
);
