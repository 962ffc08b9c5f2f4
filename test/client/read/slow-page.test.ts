import test, { type ExecutionContext } from 'ava';
import { ServerConnection } from '../../../src/client/connection/server-connection.ts';
import type { QueriesRequest__Output as QueriesRequest } from '../../../src/transport/generated/gossipraft/QueriesRequest.ts';
import { queryDefaults } from '../../fixtures/commands.ts';
import { connectToFakeServers } from '../../fixtures/fake-servers.ts';
import { TcpProxy } from '../../fixtures/tcp-proxy.ts';
import { until } from '../../fixtures/until.ts';

const bytesPerSecond = 400_000;
const attemptMs = 1000;
/** A test fails by its time limit if it waits this long. */
const foreverMs = 3_600_000;

/** Connects over a slow link to a server whose replies have the size that each query names. */
async function connect(t: ExecutionContext) {
  const { servers } = await connectToFakeServers(t, [
    {
      Queries: call =>
        call.on('data', ({ queries }: QueriesRequest) => {
          for (const { id, query } of queries.filter(({ query }) => query?.name !== 'dropped'))
            call.write({
              replies: [{ id, reply: { answer: { fields: Buffer.alloc(Number(query?.name)) } } }],
            });
        }),
    },
  ]);
  const proxy = await TcpProxy.start(servers[0]?.port ?? 0, bytesPerSecond);
  const address = { id: 'n0', host: '127.0.0.1', port: proxy.port };
  const connection = new ServerConnection(address, () => ({ clusterId: '', clusterName: 'test' }));
  t.teardown(() => {
    connection.close();
    return proxy.close();
  });
  await connection.query({ ...queryDefaults, name: '1' }, foreverMs);
  const query = (name: number | 'dropped', maxMs = foreverMs) =>
    connection.query({ ...queryDefaults, name: String(name) }, attemptMs, maxMs);
  return { proxy, query };
}

test('a reply that is arriving outlasts the attempt, and so do those behind it', async t => {
  const { query } = await connect(t);
  const sizes = [3 * bytesPerSecond, 10];
  const replies = await Promise.all(sizes.map(size => query(size)));
  t.deepEqual(
    replies.map(({ answer }) => answer && 'fields' in answer && answer.fields.length),
    sizes,
  );
});

test("a reply that is arriving does not outlast the caller's time", async t => {
  const { query } = await connect(t);
  await t.throwsAsync(query(20 * bytesPerSecond, 2 * attemptMs), { message: /timed out/ });
});

test('a query ends when its reply stops halfway', async t => {
  const { proxy, query } = await connect(t);
  const reply = query(20 * bytesPerSecond);
  setTimeout(() => proxy.partition(), attemptMs / 2);
  await t.throwsAsync(reply, { message: /timed out/ });
});

test('a query without a reply ends although other replies keep arriving', async t => {
  const { query } = await connect(t);
  let outcome: string | undefined;
  query('dropped').catch((error: Error) => {
    outcome = error.message;
  });
  const read = () => query(bytesPerSecond / 2).catch(() => undefined);
  await Promise.all(
    [1, 2].map(() => until('the end of the query', () => read().then(() => outcome))),
  );
  t.regex(outcome ?? '', /timed out/);
});
