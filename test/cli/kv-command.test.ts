import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { formatKvHelp, runKvCommand } from '../../src/cli/kv/kv-commands.ts';
import { splitFlags, UsageError } from '../../src/cli/kv/kv-flags.ts';
import { withKeys } from '../../src/cli/kv/with-keys.ts';
import { toByteString } from '../../src/common/codec/byte-string.ts';
import { tokenize } from '../../src/common/tokenize.ts';
import { singleOperation } from '../../src/machines/runtime/transaction.ts';
import { connect } from '../../src/sdk/client.ts';
import { runCli } from '../fixtures/cli-runner.ts';
import { sharedCluster } from '../fixtures/shared-cluster.ts';

const { request, getCluster } = sharedCluster(test);

async function run(line: string): Promise<string> {
  let output = '';
  await withKeys({ config: join(getCluster().folder, 'client.json') }, async api => {
    output = (await runKvCommand(api, tokenize(line))).text;
  });
  return output;
}
const getRevision = async (key: string): Promise<number> =>
  Number((await request('GET', `/v1/kv/${key}`)).headers.get('x-mod-revision'));

test('kv SET accepts a TTL or a lease, and GET reads a past revision', async t => {
  const lease = (await request('POST', '/v1/leases', { ttlMs: 60_000 })).body['lease'];
  t.is(await run(`SET one/a 1 --lease ${lease}`), 'OK');
  const first = await getRevision('one/a');
  t.is((await request('GET', '/v1/kv/one/a')).headers.get('x-lease'), String(lease));
  t.is(await run('SET one/a --prev 2 --ttl=0.5'), '1');
  t.true(Number((await request('GET', '/v1/kv/one/a')).headers.get('x-ttl-ms')) <= 500);
  t.is(await run(`GET one/a --revision ${first}`), '1');
  t.is(await run('SET one/b -- --prev'), 'OK');
  t.is(await run('GET one/b'), '--prev');
  const leaseNotFound = { message: /^there is no such lease/ };
  await t.throwsAsync(run('SET one/b 3 --lease 999999'), leaseNotFound);
});

test('kv LIST can filter keys by range and revision, sort them and count them', async t => {
  for (const words of ['list/c 1', 'list/a 3', '"list/d e" 2', 'list/b "4 5"']) {
    await run(`SET ${words}`);
  }
  t.is(await run('LIST --prefix list/'), 'list/a 3\nlist/b "4 5"\nlist/c 1\n"list/d e" 2');
  t.is(await run('LIST --prefix list/ --count-only'), '4');
  t.is(await run('LIST --start list/b --end "list/d e" --keys-only'), 'list/b\nlist/c');
  t.is(await run('LIST --prefix list/ --sort value --limit 2 --keys-only'), 'list/c\nlist/d e');
  t.is(
    await run('LIST --prefix list/ --sort create-revision --order descend --limit 1'),
    'list/b "4 5"',
  );
  const third = await getRevision('list/d%20e');
  t.is(
    await run(`LIST --prefix list/ --keys-only --revision ${third}`),
    'list/a\nlist/c\nlist/d e',
  );
  t.is(
    await run(`LIST --prefix list/ --keys-only --min-mod-revision ${third}`),
    'list/b\nlist/d e',
  );
  t.is(
    await run(`LIST --prefix list/ --keys-only --max-create-revision ${third - 1}`),
    'list/a\nlist/c',
  );
});

test('kv DEL deletes keys by --prefix or by --start and --end, and rejects a missing, incomplete or conflicting range', async t => {
  for (const key of ['a', 'b', 'c']) await run(`SET gone/${key} x`);
  for (const line of ['DEL', 'DEL --start gone/', 'DEL --prefix ""', 'DEL a --prefix b']) {
    await t.throwsAsync(run(line), { instanceOf: UsageError });
  }
  t.is(await run('DEL --prefix gone/b'), '1');
  t.is(await run('DEL --start gone/a --end gone0'), '2');
  t.is(await run('LIST --prefix gone/ --count-only'), '0');
});

test('kv treats reversed bounds as an empty range, and rejects a bound that is too long', async t => {
  t.is(await run('DEL --start z --end a'), '0');
  t.is(await run('LIST --start z --end a --count-only'), '0');
  await t.throwsAsync(run(`KEYS ${'日'.repeat(400)}`), { message: /bytes, but has 1200/ });
});

test('kv KEYS and LIST read a range that needs several pages', async t => {
  const value = 'x'.repeat(900_000);
  const keys = [...'abcdefgh'].map(name => `pages/${name}`);
  for (const key of keys) await run(`SET ${key} ${value}`);
  t.is(await run('KEYS pages/'), keys.join('\n'));
  const lines = (await run('LIST --prefix pages/ --limit 7')).replaceAll(value, 'x').split('\n');
  t.deepEqual(
    lines,
    keys.slice(0, 7).map(key => `${key} x`),
  );
});

test.serial('kv GET fails for a compacted revision', async t => {
  await run('SET past 1');
  const oldRevision = await getRevision('past');
  await run('SET past 2');
  t.is(await run(`COMPACT ${oldRevision + 1}`), String(oldRevision + 1));
  await t.throwsAsync(run(`GET past --revision ${oldRevision}`), { message: /the oldest is/ });
  await t.throwsAsync(run('COMPACT 999999'), {
    message: 'the revision does not exist yet',
  });
});

test('unknown, repeated and invalid kv flags are usage errors', t => {
  const kinds = {
    limit: 'number',
    order: ['up', 'down'],
    bare: 'boolean',
    ttl: 'seconds',
  } as const;
  const cases: readonly (readonly [string, RegExp])[] = [
    ['--limt 5', /unknown flag --limt; expected one of --limit, .*did you mean "limit"/],
    ['--limit', /the value of --limit is missing/],
    ['--limit 0', /--limit is "0", expected a positive integer/],
    ['--limit 1 --limit 2', /--limit is given more than once/],
    ['--order left', /--order is "left", expected one of up, down/],
    ['--bare=1', /--bare takes no value/],
    ['--ttl 0', /--ttl is "0", expected a positive number of seconds/],
    ['--ttl 1e3', /--ttl is "1e3", expected a positive number of seconds/],
    ['--constructor', /unknown flag --constructor/],
  ];
  for (const [line, message] of cases) {
    t.throws(() => splitFlags(tokenize(line), kinds), { instanceOf: UsageError, message }, line);
  }
  const { words, flags } = splitFlags(tokenize('a --limit=5 b --bare -- --order'), kinds);
  t.deepEqual(words, ['a', 'b', '--order']);
  t.deepEqual(flags, { limit: 5, bare: true });
});

test('the kv command accepts flags in any position', async t => {
  const config = join(getCluster().folder, 'client.json');
  const words = ['kv', 'SET', '--ttl', '60', 'shell', '-5', '--config', config];
  const { stdout } = await promisify(execFile)(process.execPath, ['dist/main.js', ...words]);
  t.is(stdout, 'OK\n');
  t.is(await run('GET shell'), '-5');
  t.regex(formatKvHelp(), /COMPACT revision/);
});

const allBytes = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte));
const getConfigFlags = (): string[] => ['--config', join(getCluster().folder, 'client.json')];

async function putBytes(key: Buffer, value: Buffer): Promise<void> {
  const client = connect({ config: join(getCluster().folder, 'client.json') });
  const item = { key: toByteString(key), value: toByteString(value), type: 'application/x-tar' };
  const options = { ttlMs: undefined, lease: undefined, wantsPrevious: false };
  const put = singleOperation({ op: 'keys.put', ...item, ...options });
  await client.transact(put, { timeoutMs: 30_000 }).finally(() => client.close());
}

test('kv GET and SET --prev write exactly the bytes of a value that is not text', async t => {
  const readOutput = async (...args: readonly string[]): Promise<Buffer> => {
    const command = ['dist/main.js', 'kv', ...args];
    return (await promisify(execFile)(process.execPath, command, { encoding: 'buffer' })).stdout;
  };
  const validUtf8 = Buffer.from('\ufeff\0💀\ufffd');
  await putBytes(Buffer.from('data/all'), allBytes);
  await putBytes(Buffer.from('data/utf8'), validUtf8);
  const config = getConfigFlags();
  t.deepEqual(await readOutput('GET', 'data/all', '--url', getCluster().url), allBytes);
  t.deepEqual(await readOutput('GET', 'data/utf8', ...config), validUtf8);
  t.deepEqual(JSON.parse(String(await readOutput('GET', 'data/all', '--json', ...config))), {
    key: 'data/all',
    value_base64: allBytes.toString('base64'),
  });
  t.deepEqual(await readOutput('SET', 'data/all', 'x', '--prev', ...config), allBytes);
});

test('kv LIST escapes bytes that are not UTF-8, and SET stores them again', async t => {
  await putBytes(Buffer.from('copy/from'), allBytes);
  const line = await run('LIST --prefix copy/from');
  t.true(line.isWellFormed());
  await run(`SET ${line.replace('from', 'to')}`);
  t.like((await request('GET', '/v1/kv?prefix=copy/to')).body['keys'], [
    { value_base64: allBytes.toString('base64'), type: 'application/octet-stream' },
  ]);
});

test('kv lists a key that is not UTF-8, and never takes it for another key', async t => {
  await putBytes(Buffer.from('odd/\xff', 'latin1'), allBytes);
  await run(String.raw`SET odd/\ufffd other`);
  t.is(await run('KEYS odd/'), 'odd/\ufffd\nodd/\\udcff');
  await t.throwsAsync(run(String.raw`DEL odd/\udcff`), { name: 'KeyValueError' });
  const { code, stderr } = await runCli(['kv', 'DEL', 'odd/\ufffd', ...getConfigFlags()]);
  t.is(code, 2);
  t.regex(stderr, /not valid UTF-8/);
  t.is(await run('LIST --prefix odd/ --count-only'), '2');
});
