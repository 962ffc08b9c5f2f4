import type { ExecutionContext } from 'ava';
import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import type { Client } from '../../../src/sdk/client.ts';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../../fixtures/release-build.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { openClient, transports } from '../../sdk/client/conformance.ts';

/** The last release without the present rules for gaps. */
const oldRelease = '0.10.0';
const acrossGap = { stream: 'a', from: 2, allowTruncated: true };

/** Returns the sequence numbers up to the journal's end, followed by the code of an error. */
async function list(entries: AsyncIterable<{ readonly seq: number }>): Promise<string> {
  const seen: unknown[] = [];
  try {
    for await (const { seq } of entries) {
      seen.push(seq);
      if (seq === 6) break;
    }
  } catch (error) {
    seen.push((error as { code?: string }).code ?? error);
  }
  return seen.join(' ');
}

/** The journal has the streams a (1, 2, 4, 6) and b (3, 5), and is trimmed before 3. */
async function checkReaders(t: ExecutionContext, { log }: Client, label: string): Promise<void> {
  const rows = [
    [{ from: 3 }, '3 4 5 6'],
    [{ from: 2 }, 'forgotten'],
    [{ stream: 'a', from: 2 }, 'forgotten'],
    [{ stream: 'a', from: 3, allowTruncated: true }, '4 6'],
  ] as const;
  for (const [start, expected] of rows) {
    const message = `${label}: ${JSON.stringify(start)}`;
    t.is(await list(log.scan({ ...start, pageSize: 1 })), expected, `scan, ${message}`);
    t.is(await list(log.tail(start)), expected, `tail, ${message}`);
  }
  t.is(await list(log.scan(acrossGap)), '4 6', label);
  t.is(await list(log.scan({ stream: 'a' })), 'forgotten', label);
  t.is(await list(log.scan({ stream: 'b' })), '3 5', label);
  t.is(await list(log.scan({ stream: 'a', after: 1 })), 'forgotten', label);
  t.is(await list(log.scan({ stream: 'a', after: 4 })), '6', label);
  t.like((await log.read({ order: 'descend', limit: 1 })).entries, [{ seq: 6 }], label);
}

testUnless(missingRelease(oldRelease))(
  `current readers read from ${oldRelease}, a mixed cluster and an upgraded one`,
  async t => {
    const cluster = await TestCluster.create(t, { timing: 'default', count: 3 });
    for (const id of cluster.ids) cluster.startServer(id, [], buildRelease(oldRelease).main);
    cluster.startGateway();
    await cluster.waitForHealth('GREEN');
    const clients = transports.map(transport => openClient(cluster, transport));
    t.teardown(() => Promise.all(clients.map(client => client.close())));
    const { log } = clients[0] as Client;
    for (const stream of 'aababa') await log.append([{}], { stream });
    await log.trim({ before: 3 });
    const check = async (label: string, tailAfter: string): Promise<void> => {
      for (const client of clients) {
        await checkReaders(t, client, label);
        t.is(await list(client.log.tail({ stream: 'a', after: 4 })), tailAfter, label);
      }
    };
    const upgrade = async (id: string): Promise<void> => {
      await cluster.kill(id);
      cluster.startServer(id);
      await cluster.waitForHealth('GREEN');
    };
    const lead = (id: string) =>
      until(`${id} leads`, async () => {
        await cluster.send('POST', '/v1/leader/transfer', JSON.stringify({ to: id }));
        return (await cluster.leader()) === id;
      });
    await check('old servers', 'level');
    // The watch of an old server ignores `allowTruncated`.
    t.is(await list(log.tail(acrossGap)), 'forgotten');
    await upgrade('n0');
    await lead('n1');
    await check('old leader', 'level');
    await lead('n0');
    await check('new leader', 'level');
    for (const id of ['n1', 'n2']) await upgrade(id);
    await until('the new feature level', async () =>
      (await cluster.view()).members.every(
        member => member.command_level === supportedFeatureLevel,
      ),
    );
    await check('upgraded', '6');
    t.is(await list(log.tail(acrossGap)), '4 6');
  },
);

testUnless(missingRelease(oldRelease))(
  `a current client holds several tails at once on a gateway of ${oldRelease}`,
  async t => {
    const { main } = buildRelease(oldRelease);
    const cluster = await TestCluster.create(t, { timing: 'default', count: 1 });
    for (const id of cluster.ids) cluster.startServer(id, [], main);
    cluster.startGateway(main);
    await cluster.waitForHealth('GREEN');
    const client = openClient(cluster, 'http');
    t.teardown(() => client.close());
    const tails = Array.from({ length: 5 }, () => client.log.tail({ stream: 'a', from: 1 }));
    await client.log.append([{}], { stream: 'a' });
    // Each tail is connected before the other entries are appended.
    for (const first of await Promise.all(tails.map(tail => tail.next())))
      t.like(first, { value: { seq: 1 } });
    for (const stream of 'ababa') await client.log.append([{}], { stream });
    for (const seen of await Promise.all(tails.map(list))) t.is(seen, '2 4 6');
  },
);
