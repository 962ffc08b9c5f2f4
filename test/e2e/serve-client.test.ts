import { Client, credentials } from '@grpc/grpc-js';
import test, { type ExecutionContext } from 'ava';
import { Raft } from '../../src/transport/grpc/proto-definitions.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/* Tests the ServeClient compatibility RPC and gRPC reflection, which every server offers. */

type Reply = { readonly Data: string; readonly LeaderID: string; readonly Success: boolean };

const channelOptions = { 'grpc.max_send_message_length': -1 };
const deadlineMs = 10_000;

const connectTo = (t: ExecutionContext, cluster: TestCluster, id: string): Client => {
  const { host, port } = cluster.addressOf(id);
  const client = new Client(`${host}:${port}`, credentials.createInsecure(), channelOptions);
  t.teardown(() => client.close());
  return client;
};

/** Returns a ServeClient caller. Clients use various service names with the same messages. */
function createCaller(
  t: ExecutionContext,
  cluster: TestCluster,
  id: string,
  service = 'raft.Raft',
) {
  const client = connectTo(t, cluster, id);
  const { requestSerialize, responseDeserialize } = Raft.service.ServeClient;
  return (line: string): Promise<Reply> =>
    new Promise((resolve, reject) => {
      client.makeUnaryRequest(
        `/${service}/ServeClient`,
        requestSerialize,
        responseDeserialize,
        { Request: line },
        { deadline: Date.now() + deadlineMs },
        (error, reply) => {
          if (error !== null) reject(error);
          else resolve(reply as Reply);
        },
      );
    });
}

/** Lists the server's services through gRPC reflection. */
function listServices(client: Client): Promise<string> {
  const raw = (bytes: Buffer): Buffer => bytes;
  const path = '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo';
  const call = client.makeBidiStreamRequest(path, raw, raw, { deadline: Date.now() + deadlineMs });
  return new Promise((resolve, reject) => {
    call.on('data', (reply: Buffer) => {
      resolve(reply.toString());
      call.end();
    });
    call.on('error', reject);
    // list_services: "*"
    call.write(Buffer.from([0x3a, 1, 0x2a]));
  });
}

test('the ServeClient RPC executes SET and GET on the leader; other servers reject it and return the leader ID if known', async t => {
  const cluster = await TestCluster.start(t, {
    timing: 'default',
    limits: { bodyMaxBytes: 100_000 },
  });
  const callers = new Map(cluster.ids.map(id => [id, createCaller(t, cluster, id)]));
  /** Tries each server until one identifies itself as the leader. */
  const callLeader = (line: string): Promise<Reply> =>
    until(`a reply to ${line.slice(0, 40)}`, async () => {
      for (const [id, callServer] of callers) {
        const reply = await callServer(line);
        if (reply.LeaderID === id) return reply;
      }
      return undefined;
    });
  const callUntilSuccess = (line: string) =>
    until(`success of ${line.slice(0, 40)}`, async () => {
      const { Success, Data } = await callLeader(line);
      return Success ? { Data } : undefined;
    });
  t.like(await callUntilSuccess('SET name1 Jaggu  the 1st ✓ '), { Data: '' });
  t.like(await callUntilSuccess('GET name1'), { Data: 'Jaggu  the 1st ✓' });
  t.like(await callUntilSuccess('  GET   name1  '), { Data: 'Jaggu  the 1st ✓' });
  t.like(await callUntilSuccess('GET absent'), { Data: '' });
  t.is((await cluster.send('GET', '/v1/kv/name1')).body, 'Jaggu  the 1st ✓');
  for (const line of ['', 'GET', 'SET', 'SET name2', 'get name1', 'DEL name1', 'GET name1 x']) {
    const usage = 'expected "SET key value" or "GET key"';
    t.like(await callLeader(line), { Success: false, Data: usage }, line);
  }
  for (const line of ['SET \0lock x', 'GET \0lock', `SET ${'k'.repeat(1025)} x`]) {
    t.like(await callLeader(line), { Success: false });
  }
  const largeSetReply = await callLeader(`SET large ${'x'.repeat(100_001)}`);
  t.like(largeSetReply, { Success: false, Data: 'a value must have at most 100000 bytes' });
  t.like(await callUntilSuccess(`SET large ${'x'.repeat(100_000)}`), { Data: '' });

  for (const service of ['raft.Raft', 'Raft', 'raft.RaftService', 'RaftService']) {
    const redirect = await until(
      `a follower to return the leader ID through ${service}`,
      async () => {
        for (const id of cluster.ids) {
          const reply = await createCaller(t, cluster, id, service)('SET name1 other');
          if (!['', id].includes(reply.LeaderID)) return { ...reply };
        }
        return undefined;
      },
    );
    t.like(redirect, { Data: '', Success: false });
  }
  const [first = ''] = cluster.ids;
  const services = await listServices(connectTo(t, cluster, first));
  for (const name of ['raft.Raft', 'gossipraft.ClientToServer', 'gossipraft.ServerToServer']) {
    t.true(services.includes(name), name);
  }

  const [, ...others] = cluster.ids;
  await cluster.kill(...others);
  const callSurvivor = createCaller(t, cluster, first);
  await until('an empty leader ID', async () => (await callSurvivor('GET name1')).LeaderID === '');
  t.deepEqual(
    { ...(await callSurvivor('SET name1 x')) },
    { Data: '', LeaderID: '', Success: false },
  );
});
