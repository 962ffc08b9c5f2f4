import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { createCliRunner } from '../../fixtures/cli-runner.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { openClient } from '../../sdk/client/conformance.ts';
import { take } from '../../sdk/client/streams.ts';

const toSeqs = (entries: readonly { seq: number }[]) => entries.map(({ seq }) => seq);

async function start(t: ExecutionContext, options = {}) {
  const cluster = await TestCluster.start(t, { count: 1, ...options });
  const client = openClient(cluster, 'http');
  t.teardown(() => client.close());
  return { cluster, client, log: client.log, cli: createCliRunner(() => cluster) };
}

test.serial('a trim takes only its streams, and every interface reports a lost start', async t => {
  const { cluster, client, log, cli } = await start(t);
  for (const stream of ['a/1', 'a/10', 'b', 'a/1']) await log.append([{}, {}], { stream });
  await cluster.send(
    'POST',
    '/v1/txn',
    '{"then":[{"op":"open_consumer","name":"c","prefix":"a/"}]}',
  );
  for (const filter of [
    { prefix: '' },
    { stream: '' },
    { stream: null },
    { steam: 'b' },
    { stream: 'b', prefix: 'b' },
  ]) {
    t.is(
      (await cluster.send('POST', '/v1/entries/trim', JSON.stringify({ ...filter, before: 9 })))
        .status,
      422,
    );
    await t.throwsAsync(log.trim({ ...filter, before: 9 } as never));
  }
  t.is((await cluster.send('POST', '/v1/entries/trim?stream=b', '{"before":9}')).status, 400);
  await t.throwsAsync(log.trim({ stream: undefined as never, before: 9 }), {
    message: /is undefined/,
  });
  t.not((await cli.run('trim', '--prefix', '', '--before', '9')).code, 0);
  t.deepEqual(await log.trim({ prefix: 'a/', dryRun: true }), {
    trimmed: 6,
    more: false,
    consumers: ['c'],
  });
  t.is((await client.log.read()).entries.length, 8);

  const grpc = openClient(cluster, 'grpc');
  t.teardown(() => grpc.close());
  for (const trimmer of [log, grpc.log])
    await t.throwsAsync(trimmer.trim({ stream: 'a/1', timeoutMs: 2000 }), {
      code: 'consumerBehind',
    });
  t.like(await grpc.log.trim({ stream: 'a/1', before: 8, force: true }), {
    trimmed: 3,
    consumers: ['c'],
  });
  t.like(await log.trim({ stream: 'b', olderThanMs: 1 }), { trimmed: 2, consumers: [] });
  for (const reader of [log, grpc.log]) {
    t.deepEqual(toSeqs((await reader.read()).entries), [3, 4, 8]);
    t.deepEqual(toSeqs(await take(reader.tail({ from: 1, allowTruncated: true }), 3)), [3, 4, 8]);
    const pages = await Promise.all(
      [{ stream: 'a/1' }, { prefix: 'a/' }, { stream: 'a/10' }].map(filter => reader.read(filter)),
    );
    t.deepEqual(
      pages.map(({ truncated }) => truncated),
      [true, true, undefined],
    );
  }
  for (const flags of [['--stream', 'a/1'], ['--prefix', 'a/'], ['--limit', '2'], []]) {
    const { code, text } = await cli.run('log', ...flags);
    t.not(code, 0);
    t.regex(text, /lost its first entries.*--allow-truncated/);
  }
  for (const flags of [['--allow-truncated'], ['--reverse']])
    t.regex((await cli.run('log', ...flags)).text, /^(\d+\t.*\n)+$/);
  for (const command of [['log'], ['stream', 'list'], ['trim']] as [string, ...string[]][]) {
    const { code, text } = await cli.run(...command, '--prefix', 'a/*');
    t.regex(`${code} ${text}`, /^1 .*not a wildcard/);
  }
  t.is((await cli.run('log', '--tail', '2')).text, '4\t{}\n8\t{}\n');
  t.regex((await cli.run('backup', join(cluster.folder, 'one.backup'))).text, / and 3 entries/);
  await until(
    'entries of a second',
    async () => (await log.trim({ prefix: 'a/', olderThanMs: 1000, dryRun: true })).trimmed === 3,
  );
  t.regex((await cli.run('retention', 'set', 'a/', '1s')).text, /3 entries of 2 streams.*--yes/);
  await cli.run('retention', 'set', 'a/', '1s', '--yes');
  await until('the log line', () =>
    cluster.output('n0').includes('entries of the group "a/" before 9'),
  );
});

test.serial('logs that push out old entries mark a stream, and spare its consumer', async t => {
  const { cluster, log } = await start(t, {
    retention: { entriesMaxBytes: 2 ** 20 },
    limits: { snapshotIntervalBytes: 2 ** 18 },
  });
  await log.append([{ amount: 1000 }], { stream: 'account' });
  await log.append([{}], { stream: 'refunds' });
  await cluster.send(
    'POST',
    '/v1/txn',
    '{"then":[{"op":"open_consumer","name":"c","stream":"refunds","next":3}]}',
  );
  await until('the limit to take effect', async () => {
    await log.append([{ text: 'x'.repeat(100_000) }], { stream: 'logs' });
    await log.append([{ amount: -1 }], { stream: 'account' });
    return ((await log.read({ limit: 1 })).entries[0]?.seq ?? 0) > 3;
  });
  await until('the log line', () => cluster.output('n0').includes('entries by its limits'));
  t.true((await log.read({ stream: 'account' })).truncated);
  const { first } = await log.append([{}], { stream: 'refunds' });
  t.like(await log.consumers(), [{ overtaken: false }]);
  t.deepEqual(await consumeBatch(log, 'c', { stream: 'refunds' }), [first]);
});

test.serial('streams that fill the quota are named, and a trim makes room', async t => {
  const { cluster, client, log } = await start(t, { limits: { memoryQuotaBytes: 2 ** 24 } });
  const append = () =>
    ({ op: 'append', entries: [{}], stream: `orders/${crypto.randomUUID().repeat(6)}` }) as const;
  const fill = () => client.transaction({ success: Array.from({ length: 1000 }, append) });
  await until(
    'the quota',
    () =>
      fill().then(
        () => false,
        error => error.code === 'quotaExceeded',
      ),
    120_000,
  );
  await until('the condition', async () =>
    /streams of the journal take.*trim streams/.test(
      JSON.stringify((await cluster.view()).conditions),
    ),
  );
  await log.trim({ prefix: 'orders/' });
  await t.notThrowsAsync(fill);
});

/** Resolves to the numbers of a consumer's first batch, or to its error. */
function consumeBatch(log: ReturnType<typeof openClient>['log'], name: string, filter = {}) {
  const stop = new AbortController();
  return log
    .consume(name, entries => stop.abort(toSeqs(entries)), { ...filter, signal: stop.signal })
    .catch(reason => reason);
}
