import { execFile } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { runCli } from '../fixtures/cli-runner.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const run = promisify(execFile);

type Keys = {
  readonly keys: readonly {
    readonly key: string;
    readonly value?: string;
    readonly type: string;
  }[];
};

/** Returns the keys and journal entries of a cluster, without revisions or log indexes. */
async function readContent(cluster: TestCluster) {
  const { body } = await cluster.get<Keys>('/v1/kv?prefix=&limit=1000');
  const entries = await cluster.entries();
  return {
    keys: body.keys.map(({ key, value, type, ...rest }) => {
      const { value_base64 } = rest as { value_base64?: string };
      return { key, value, value_base64, type };
    }),
    entries: entries.map(({ seq, data }) => ({ seq, data })),
  };
}

async function fill(cluster: TestCluster): Promise<void> {
  const set = async (
    key: string,
    value: string | Uint8Array,
    type = 'text/plain',
  ): Promise<void> => {
    const { status } = await cluster.send('PUT', `/v1/kv/${key}`, value, { 'content-type': type });
    if (status >= 300) throw new Error(`${key}: ${status}`);
  };
  await set('name1', 'Jaggu');
  await set('with%20spaces', 'two words\nand a line');
  await set('leer', '');
  await set('gr%C3%BC%C3%9Fe', 'Grüße ☂');
  await set('bytes', Uint8Array.from([0, 255, 128, 10]), 'application/octet-stream');
  await set('gone', 'soon');
  await cluster.send('DELETE', '/v1/kv/gone');
  await cluster.send('POST', '/v1/kv/count/incr?by=41');
  await cluster.send('POST', '/v1/kv/count/incr');
  await cluster.put([{ a: 1 }, { a: 2, text: 'SET x y 1\nNO-OP 2' }]);
  await cluster.put({ single: true }, {}, '/put_key');
  const branches =
    '"then":[{"op":"put","key":"then","value":"a b"},{"op":"put_all","entries":[{"by":"then"}]}],' +
    '"else":[{"op":"put_all","entries":[{"by":"else"},{"by":"else"}]}]';
  const transact = (key: string): Promise<unknown> =>
    cluster.send('POST', '/v1/txn', `{"compare":[{"key":"${key}","exists":true}],${branches}}`);
  await transact('name1');
  await transact('missing');
  // The replay has no locks, but must not run a write that its fencing token condition prevented.
  const fenced = '{"compare":[{"lock":"l","token":7}],"then":[{"op":"put","key":"k","value":"v"}]}';
  const { body } = await cluster.send('POST', '/v1/txn', fenced);
  if (JSON.parse(body).succeeded !== false) throw new Error(body);
  // A lock takes a revision that the replay does not, so this comparison would fail there.
  await cluster.send(
    'POST',
    '/v1/txn',
    '{"then":[{"op":"acquire","lock":"l","holder":"h","ttl":60}]}',
  );
  const put = (value: string) => `"then":[{"op":"put","key":"balance","value":"${value}"}]`;
  const { revision } = JSON.parse((await cluster.send('POST', '/v1/txn', `{${put('100')}}`)).body);
  const compare = `"compare":[{"key":"balance","mod_revision":${revision}}]`;
  await cluster.send('POST', '/v1/txn', `{${compare},${put('250')}}`);
}

test('restore --from-text rebuilds keys and journal entries from the text copy of the Raft log after the data directory is lost', async t => {
  const limits = { snapshotIntervalBytes: 400 };
  const cluster = await TestCluster.start(t, { count: 1, hasTextRecords: true, limits });
  await fill(cluster);
  // The text log must continue correctly after a restart from a snapshot with a compacted log.
  await cluster.kill('n0');
  cluster.startServer('n0');
  await cluster.leader();
  t.is((await cluster.put([{ after: 'a restart' }])).status, 200);
  const contentBefore = await readContent(cluster);
  t.deepEqual([contentBefore.keys.length, contentBefore.entries.length], [8, 7]);
  t.like(contentBefore.keys[0], { key: 'balance', value: '250' });
  await new Promise(resolve => setTimeout(resolve, 200));
  await cluster.kill('n0', 'client');
  cluster.wipe('n0');

  cluster.startServer('n0');
  cluster.startGateway();
  await cluster.leader();
  const oldTextLog = join(cluster.folder, 'data', 'logs_node_0', 'logs.before.txt');
  await until('logs.before.txt to be created', () => existsSync(oldTextLog));
  t.regex(cluster.output('n0'), /the old text log is kept as .*logs\.before\.txt/);
  t.deepEqual(await readContent(cluster), { keys: [], entries: [] });
  const config = join(cluster.folder, 'n0.json');
  const args = ['dist/main.js', 'restore', '--from-text', oldTextLog, '--config', config];
  const { stdout } = await run(process.execPath, args);
  t.regex(stdout, /restored from \d+ lines of/);
  t.deepEqual(await readContent(cluster), contentBefore);
});

test('restore --from-text names a line that fails, replays the rest, skips the lost numbers and exits with 1', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const [file, config] = [join(cluster.folder, 'logs.txt'), join(cluster.folder, 'n0.json')];
  const trimmed = 'PUT_STREAM s [{}] 1\nDELETE_STREAM s 1\n';
  writeFileSync(file, `NO-OP 1\nSET a text 1\nINCR a 1 1\nSET b kept 1\n${trimmed}`);
  const { code, stdout, stderr } = await runCli([
    'restore',
    '--from-text',
    file,
    '--config',
    config,
  ]);
  t.is(code, 1);
  t.regex(stderr, /line 3 failed: notANumber/);
  t.regex(stdout, /^1 of 5 lines of .* failed/);
  const { body } = await cluster.get<Keys>('/v1/kv?prefix=');
  t.like(body.keys, [{ value: 'text' }, { value: 'kept' }]);
  t.true(JSON.parse((await cluster.send('POST', '/put_all', '[{}]')).body).first > 10 ** 15);
});
