import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { connect, TextKeys } from '../../src/sdk/client.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/* Keys, selectors and deployment files as users write them, through a real server. */

const scope = new TeardownScope();
let cluster: TestCluster;
test.before(async () => {
  // Keeps the agent away from any container engine on this machine.
  process.env['DOCKER_HOST'] = `unix://${join(import.meta.dirname, 'no-engine.sock')}`;
  const workloads = { allow: { commands: [process.execPath] } };
  cluster = await TestCluster.start(scope, { count: 1, hasTextRecords: true, workloads });
});
test.after.always(() => scope.end());

const path = (name: string): string => join(cluster.folder, name);

async function cli(command: string, ...rest: readonly string[]): Promise<string> {
  const nodeArgs = ['dist/main.js', command, ...rest, '--config', path('client.json')];
  return (await promisify(execFile)(process.execPath, nodeArgs)).stdout;
}

test.serial(
  'the HTTP API and the CLI reject a delete with an empty prefix, and the SDK deletes all keys given an explicit full range',
  async t => {
    const client = connect({ config: path('client.json') });
    t.teardown(() => client.close());
    const keys = new TextKeys(client, { timeoutMs: Number.POSITIVE_INFINITY });
    for (const key of ['cache/1', 'users/1', 'zones/1']) await keys.set(key, 'x');
    for (const suffix of ['', '?prefix=', '?prefx=a', '?start=', '?end=']) {
      t.is((await cluster.send('DELETE', `/v1/kv${suffix}`)).status, 400, suffix);
    }
    t.is((await cluster.send('DELETE', '/v1/kv/')).status, 404);
    for (const selector of ['', ',"prefix":""', ',"key":""', ',"prefix":null', ',"start":""']) {
      const body = `{"then":[{"op":"delete"${selector}}]}`;
      const headers = { 'content-type': 'application/json' };
      const response = await cluster.send('POST', '/v1/txn', body, headers);
      t.like(JSON.parse(response.body), { outcome: 'rejected' }, body);
    }
    await t.throwsAsync(cli('kv', 'DEL', '--prefix', ''), { code: 2 });
    t.is(await keys.deleteRange({ prefix: 'cache/' }), 1);
    t.is(await keys.deleteRange({ start: 'z' }), 1);
    t.deepEqual(await keys.list(''), ['users/1']);
    t.is(await keys.deleteRange({ start: '', end: '' }), 1);
  },
);

test.serial(
  'CLI listings and text logs escape control characters, but piped GET output does not',
  async t => {
    await cluster.send('PUT', '/v1/kv/one%0Atwo%1B', '\x1b[2J');
    const key = String.raw`"one\ntwo\u001b"`;
    const item = String.raw`${key} "\u001b[2J"`;
    t.is(await cli('kv', 'KEYS'), `${key}\n`);
    t.is(await cli('kv', 'LIST'), `${item}\n`);
    t.is(await cli('kv', 'GET', 'one\ntwo\x1b'), '\x1b[2J\n');
    for (const name of ['logs.txt', 'dump.txt']) {
      const read = () => readFileSync(path(`data/logs_node_0/${name}`), 'utf8');
      await until(`${name} has the write`, () => read().includes(item));
      t.false(read().includes('\x1b'));
    }
  },
);

test.serial(
  'non-ASCII text in a service\'s environment variable appears unchanged in "service logs" and "service show" output',
  async t => {
    const program = String.raw`console.log(process.env.WORD, 'naïve\x1b'); process.exit(3)`;
    const greet = {
      command: [process.execPath, '-e', program],
      environment: { WORD: 'café 日本 😀' },
      restart: 'no',
    };
    writeFileSync(
      path('accents.json'),
      JSON.stringify({ ServiceType: 'Process', services: { greet } }),
    );
    await cli('deploy', path('accents.json'));
    const expected = 'café 日本 😀 naïve';
    const isReported = async () =>
      (await cluster.send('GET', '/v1/deployments/accents')).body.includes(expected);
    await until('the output is reported', isReported, 60_000);
    t.true((await cli('service', 'logs', 'accents')).includes(expected));
    t.true((await cli('service', 'show', 'accents')).includes(`${expected}\\u001b`));
  },
);

test.serial('deploy refuses a file that is not UTF-8', async t => {
  writeFileSync(path('legacy.yaml'), 'services: {a: {command: [echo, grün]}}', 'latin1');
  await t.throwsAsync(cli('deploy', path('legacy.yaml')), { message: /not valid UTF-8/ });
});

test.serial('kv reads UTF-16 from a pipe, refuses a Latin-1 line, and exits on "exit"', async t => {
  const runKv = (input: Buffer) => {
    const args = ['dist/main.js', 'kv', '--config', path('client.json')];
    const result = promisify(execFile)(process.execPath, args);
    // The pipe stays open.
    result.child.stdin?.write(input);
    return result;
  };
  const script = 'SET colour grün\r\nGET colour\r\nexit\r\n';
  t.is((await runKv(Buffer.from(`\ufeff${script}`, 'utf16le'))).stdout, 'OK\ngrün\n');
  t.like(await t.throwsAsync(runKv(Buffer.from(script.replace('ü', 'ö'), 'latin1'))), {
    code: 1,
    stdout: 'grün\n',
    stderr: 'a line of stdin is not valid UTF-8; save it as UTF-8\n',
  });
});
