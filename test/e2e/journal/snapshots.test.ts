import test from 'ava';
import { runCli } from '../../fixtures/cli-runner.ts';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../../fixtures/release-build.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { openClient, transports } from '../../sdk/client/conformance.ts';

const readHistory = async (cluster: TestCluster): Promise<string> =>
  (await cluster.get<{ history: string }>('/v1/entries')).body.history;

test.serial('HTTP and the CLI continue a stream after an entry, or report the loss', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  await cluster.put([{ n: 1 }, { n: 2 }, { n: 3 }], {}, '/put_all?stream=a');
  await cluster.send('POST', '/v1/entries/trim', '{"stream":"a","before":3}');
  const read = (query: string) => cluster.get(`/v1/entries?${query}`);
  t.like(await read('stream=a&after=2'), { status: 200, body: { entries: [{ seq: 3 }] } });
  t.like(await read('stream=a&after=1'), { status: 410, body: { code: 'forgotten' } });
  for (const other of ['from=1', 'order=descend', 'consistency=bounded', 'server=n0'])
    t.like(await read(`stream=a&after=2&${other}`), { body: { code: 'badParameter' } }, other);
  t.like(await read('prefix=a&after=2'), { body: { code: 'badParameter' } });

  const log = (...flags: string[]) => runCli(['log', '--url', cluster.url, ...flags]);
  t.like(await log('--stream', 'a', '--after', '2'), {
    code: 0,
    stdout: '3\t{"n":3}\n',
    stderr: '',
  });
  const lost = await log('--stream', 'a', '--after', '1');
  t.true(lost.code !== 0 && lost.stdout === '');
  t.regex(lost.stderr, /removed its entries before 3/);
  t.regex((await log('--after', '1')).stderr, /--after needs --stream/);
  await cluster.put(
    Array.from({ length: 6000 }, () => ({})),
    {},
    '/put_all?stream=a',
  );
  t.is((await log('--stream', 'a', '--after', '3')).stdout.match(/\n/g)?.length, 6000);
});

test.serial('a new cluster refuses the positions of another, and keeps its history', async t => {
  const [old, cluster] = await Promise.all([
    TestCluster.start(t, { count: 1 }),
    TestCluster.start(t, { count: 1 }),
  ]);
  for (const each of [old, cluster]) await each.put([{}, {}, {}], {}, '/put_all?stream=a');
  const own = await readHistory(cluster);
  for (const transport of transports) {
    const client = openClient(cluster, transport);
    t.teardown(() => client.close());
    const { log } = client;
    for (const history of [await readHistory(old), '0']) {
      const restored = { code: 'restored', message: /another cluster/ };
      const loadPosition = () => ({ next: 3, history });
      await t.throwsAsync(
        log.consume('table', () => t.fail(), { loadPosition }),
        restored,
      );
      await t.throwsAsync(log.scan({ stream: 'a', after: 2, history }).next(), restored);
      await t.throwsAsync(log.tail({ from: 3, history }).next(), restored);
      await t.throwsAsync(log.append([{}], { stream: 'a', after: 3, history }), {
        code: 'streamConflict',
      });
    }
  }
  await cluster.kill('n0');
  cluster.startServer('n0');
  await cluster.leader();
  t.is(await readHistory(cluster), own);
});

testUnless(missingRelease('0.9.0'))(
  'a cluster of 0.9.0 keeps its history after an upgrade',
  async t => {
    const cluster = await TestCluster.start(t, { count: 1 }, buildRelease('0.9.0').main);
    const client = openClient(cluster, 'http');
    t.teardown(() => client.close());
    await client.log.append([{}, {}], { stream: 'a' });
    await cluster.kill('client', 'n0');
    cluster.startServer('n0');
    cluster.startGateway();
    await cluster.waitForHealth('GREEN');
    t.like(await client.log.read({ stream: 'a', after: 1 }), {
      entries: [{ seq: 2 }],
      history: '0',
    });
  },
);
