import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { createCliRunner, runCli } from '../../fixtures/cli-runner.ts';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../../fixtures/release-build.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { openClient, transports } from '../../sdk/client/conformance.ts';
import { take } from '../../sdk/client/streams.ts';

/** Returns the ID with which an EventSource reconnects after the journal's last entry. */
async function readEventId({ url }: TestCluster, seq: number): Promise<string> {
  const { body } = await fetch(`${url}/v1/entries/tail?from=${seq}`, {
    headers: { accept: 'text/event-stream' },
  });
  let text = '';
  for await (const chunk of body ?? []) {
    text += Buffer.from(chunk);
    if (text.includes('event:entry') && text.endsWith('\n\n')) break;
  }
  return text.match(/(?<=^id:).*/gm)?.at(-1) ?? '';
}

test.serial(
  'a tail continues after a restore that took back nothing it saw, and otherwise fails',
  async t => {
    const cluster = await TestCluster.start(t, { count: 1 });
    const cli = createCliRunner(() => cluster);
    const clients = transports.map(transport => openClient(cluster, transport));
    await cluster.put([{ n: 1 }]);
    const { history } = (await cluster.get<{ history: string }>('/v1/entries')).body;
    const tails = clients.map(({ log }) => log.tail({ from: 1 }));
    const commands = [cli.start('log', '-f'), cli.start('log', '-f', '--url', cluster.url)];
    t.teardown(async () => {
      for (const { child } of commands) child.kill();
      await Promise.all(clients.map(client => client.close()));
    });
    const receive = async (n: number, seq: number) => {
      for (const tail of tails) t.like(await take(tail, 1), [{ seq, data: { n } }]);
      for (const command of commands) await command.waitForOutput(new RegExp(`^${seq}\\t`, 'm'));
    };
    const file = join(cluster.folder, 'one.backup');
    const restore = async () => {
      await cluster.kill('n0');
      cluster.wipe('n0');
      t.like(await cli.run('restore', file), { code: 0 });
      cluster.startServer('n0');
      await cluster.leader();
    };
    await receive(1, 1);
    const keptId = await readEventId(cluster, 1);
    await cli.run('backup', file);
    await restore();
    const second = (await cluster.put([{ n: 2 }])).body['first'] as number;
    await receive(2, second);
    await cluster.kill('client');
    cluster.startGateway();
    await cluster.leader();
    await cluster.put([{ n: 3 }]);
    await receive(3, second + 1);
    const lostId = await readEventId(cluster, second + 1);

    await restore();
    await cluster.put([{}, {}, {}, {}]);
    for (const tail of tails) await t.throwsAsync(tail.next(), { code: 'restored' });
    for (const command of commands)
      t.regex((await command.ended()).text, /the cluster was restored/);
    for (const [id, status] of [
      [keptId, 200],
      [lostId, 410],
      [`${second + 1}`, 410],
      ['3@', 400],
    ] as const) {
      const response = await fetch(`${cluster.url}/v1/entries/tail?from=1`, {
        headers: { 'last-event-id': id },
      });
      t.is(response.status, status, id);
      await response.body?.cancel();
    }
    for (const path of ['/v1/entries', '/v1/entries/tail'])
      t.like(await cluster.get(`${path}?from=3&history=${history}`), {
        status: 410,
        body: { last_shared: 1 },
      });
  },
);

test.serial('log, put and export carry streams, and an overtaken consumer is reported', async t => {
  const [source, target] = await Promise.all([
    TestCluster.start(t, { count: 1 }),
    TestCluster.start(t, { count: 1 }),
  ]);
  for (const query of ['?stream=a', '', '?stream=,"data":', '?stream=a'])
    await source.put('[{"n":12345678901234567890},{"stream":"x"}]', {}, `/put_all${query}`);
  const log = async ({ url }: TestCluster, ...flags: string[]) =>
    (await runCli(['log', '--url', url, ...flags])).stdout;
  const input = await log(source, '--json');
  t.like(await runCli(['put', '--from-log', '--url', target.url], { input }), { code: 0 });
  const withoutOrigin = (text: string) => text.replaceAll(/"term":\d+,"time":"[^"]+"/g, '');
  t.is(withoutOrigin(await log(target, '--json')), withoutOrigin(input));
  t.deepEqual((await log(target, '--stream', 'a', '--tail', '3')).match(/^\d/gm), ['2', '7', '8']);
  t.is(await log(target, '--from', '6', '--limit', '1'), '6\t{"stream":"x"}\n');

  const cli = createCliRunner(() => target);
  const client = openClient(target, 'http');
  t.teardown(() => client.close());
  t.regex((await cli.run('log', '--stream', 'a/')).text, /^no entry matches.*--prefix\n$/);
  const message = /consumer "late" .*allowTruncated/;
  const trim = async () =>
    t.regex((await cli.run('trim', '--before', '7', '--force')).text, /"late" .* now overtaken/);
  // A consumer is overtaken in the middle of its backlog, and then again when it starts.
  await t.throwsAsync(
    client.log.consume('late', (_, { commit }) => commit().then(trim), { limit: 1 }),
    { code: 'forgotten', message },
  );
  await t.throwsAsync(
    client.log.consume('late', () => t.fail()),
    { code: 'forgotten', message },
  );
  await until('the condition', async () =>
    (await target.view()).conditions.some(({ code }) => code === 'consumerOvertaken'),
  );
  t.regex(
    (await cli.run('consumer', 'list')).text,
    /^late .* 2 +2 +overtaken, lost entries from 2 to 6 /m,
  );
  t.like(await cli.run('consumer', 'move', 'late', 'oldest'), { code: 0 });
  t.regex((await target.send('GET', '/metrics')).body, /consumer_lag_entries{consumer="late"} 2$/m);
  await t.throwsAsync(
    client.log.consume('new', () => t.fail(), { from: 2 }),
    { code: 'forgotten' },
  );
  await client.log.consume('late', () => undefined, { allowTruncated: true, untilCaughtUp: true });

  await target.kill('n0');
  const file = join(target.folder, 'export.jsonl');
  t.like(await cli.run('export', join(target.folder, 'data/n0'), file), { code: 0 });
  t.regex(
    readFileSync(file, 'utf8'),
    /"seq":8,.*"time":.*"stream":"a".*\n{"type":"consumer","name":"late","next":9}/,
  );
});

testUnless(missingRelease('0.6.0'))(
  'a journal of 0.6.0 is read by time after an upgrade',
  async t => {
    const cluster = await TestCluster.start(t, {}, buildRelease('0.6.0').main);
    const client = openClient(cluster, 'http');
    t.teardown(() => client.close());
    const { log } = client;
    for (const n of [1, 2, 3, 4]) {
      await log.append([{ n }]);
      if (n < 3) await cluster.send('POST', '/v1/snapshots', '{"erase":true}');
    }
    await cluster.kill('client', ...cluster.ids);
    for (const id of cluster.ids) cluster.startServer(id);
    cluster.startGateway();
    await cluster.waitForHealth('GREEN');
    await log.append([{}]);
    const { entries } = await log.read();
    const period = { since: entries[1]?.time ?? '', until: entries[4]?.time ?? '' };
    t.deepEqual((await log.read(period)).entries, entries.slice(1, 4));
  },
);
