import test from 'ava';
import { createClient } from '../../../src/sdk/client/create-client.ts';
import { startServers } from '../../bench/stores.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { until } from '../../fixtures/until.ts';
import { follow } from './stream-socket-cases.ts';
import { range } from './streams.ts';

const tailCount = 10_000;
const waitMs = 300_000;

test('a default client with a prefix token holds 10,000 tails, and all resume exactly after a failover', async t => {
  t.timeout(3 * waitMs);
  const scope = new TeardownScope();
  t.teardown(() => scope.end());
  const grants = ['journal:read:chat/', 'journal:write:chat/'];
  const { cluster, url, endpoints, access } = await startServers(scope, undefined, { grants });
  const options = { token: access?.token, ca: access?.ca };
  // The tails use the first endpoint, so the failover costs them their gateway too.
  const client = createClient({ endpoints: [...new Set([url, ...endpoints])], ...options });
  const writer = createClient({ endpoints, ...options, timeoutMs: waitMs });
  t.teardown(() => Promise.all([client.close(), writer.close()]));
  const appendAll = (round: number) =>
    Promise.all(
      range(tailCount).map(id => writer.log.append([{ id, round }], { stream: `chat/${id}` })),
    );

  await appendAll(0);
  const followers = range(tailCount).map(id => {
    const tail = client.log.tail({
      stream: `chat/${id}`,
      ...(id % 2 ? { after: 0 } : { from: 1 }),
    });
    return follow(tail, ({ data }) => (data['id'] === id ? data['round'] : 'foreign'));
  });
  const expectRounds = async (count: number): Promise<void> => {
    const startMs = performance.now();
    const isDone = (seen: unknown[]) => seen.length >= count || typeof seen.at(-1) === 'string';
    await until(`${count} entries of each stream`, () => followers.every(isDone), waitMs);
    t.log(`${count} entries after ${Math.round(performance.now() - startMs)} ms`);
    t.deepEqual(new Set(followers.map(String)), new Set([String(range(count))]));
  };
  await appendAll(1);
  await expectRounds(2);
  await appendAll(2);
  await expectRounds(3);

  const duringFailover = appendAll(3);
  await until('a part of the entries', () => followers.some(seen => seen.length > 3), waitMs);
  await cluster.kill(cluster.ids[endpoints.indexOf(url)] as string);
  await duringFailover;
  await appendAll(4);
  await expectRounds(5);
  await appendAll(5);
  await expectRounds(6);
});
