import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { createServer, get, type IncomingMessage, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join, resolve } from 'node:path';
import { buffer } from 'node:stream/consumers';
import test, { type ExecutionContext } from 'ava';
import { mebibyte } from '../../src/common/types.ts';
import { allowOnly, createCliRunner, runCli } from '../fixtures/cli-runner.ts';
import { testUnless } from '../fixtures/prerequisites.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';

const scope = new TeardownScope();
/** In MiB. The backup must be larger than the buffers between the server and a stalled client. */
const entryCount = 32;
const summary = new RegExp(`\\b${entryCount} (journal )?entries`);
let cluster: TestCluster;
const cli = createCliRunner(() => cluster);
const pathTo = (name: string): string => join(cluster.folder, name);

/** Runs a script in the cluster's folder, in which `$CLI` can reach only the gateway. */
function shell(script: string): Promise<{ code: unknown; text: string }> {
  const env = {
    ...process.env,
    ...allowOnly(cluster.url),
    CLI: `${process.execPath} ${resolve('dist/main.js')}`,
    GOSSIP_RAFT_CONFIG: pathTo('client.json'),
    GOSSIP_RAFT_URL: cluster.url,
  };
  return new Promise(done => {
    execFile(
      'bash',
      ['-eo', 'pipefail', '-c', script],
      { cwd: cluster.folder, env },
      (error, stdout, stderr) => done({ code: error?.code ?? 0, text: stdout + stderr }),
    );
  });
}

async function startDownload(): Promise<IncomingMessage> {
  const [response] = await once(get(`${cluster.url}/v1/backup`), 'response');
  return response;
}

async function startStandIn(t: ExecutionContext, listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.teardown(() => void server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test.before(async t => {
  cluster = await TestCluster.start(scope, { count: 1, timing: 'default' });
  for (let index = 0; index < entryCount; index += 1)
    await cluster.put([{ index, text: 'x'.repeat(mebibyte) }], { 'x-deadline-ms': '30000' });
  t.like(await shell(`curl -fsS ${cluster.url}/v1/backup -o whole`), { code: 0 });
});
test.after.always(() => scope.end());

test.serial('backup fails and is not recorded if its output closes or is full', async t => {
  for (const script of ['$CLI backup - | head -c 1', '$CLI backup - > /dev/full']) {
    const { code, text } = await shell(script);
    t.is(code, 1);
    t.regex(text, /standard output cannot be written \((EPIPE|ENOSPC)\)/);
  }
  t.notRegex((await cluster.send('GET', '/metrics')).body, /^gossip_raft_backup_age_seconds /m);
});

test.serial('a backup passes from the gateway through a pipe into a new cluster', async t => {
  const restored = await TestCluster.create(t, { count: 1 });
  const config = join(restored.folder, 'client.json');
  const { code, text } = await shell(
    `$CLI backup - --json 2> report | $CLI restore - --config ${config}`,
  );
  t.is(code, 0, text);
  t.like(JSON.parse(readFileSync(pathTo('report'), 'utf8')), { file: '-', entries: entryCount });
  restored.startServer('n0');
  restored.startGateway();
  await restored.leader();
  t.deepEqual(await restored.entries(), await cluster.entries());
  t.regex((await cluster.send('GET', '/metrics')).body, /^gossip_raft_backup_age_seconds /m);
  t.regex((await shell('$CLI restore <(cat whole) --data-dir named-pipe')).text, summary);
});

test.serial('restore rejects a truncated stream and leaves no file', async t => {
  const before = readdirSync(cluster.folder);
  for (const length of [0, 8, mebibyte, -1]) {
    const { code, text } = await shell(`head -c ${length} whole | $CLI restore - --data-dir cut`);
    t.is(code, 1);
    t.regex(text, /standard input is (truncated|not a backup); nothing was changed/);
  }
  t.deepEqual(readdirSync(cluster.folder), before);
});

test.serial(
  'on a terminal, backup and restore show progress and do not use it for data',
  async t => {
    const onTerminal = async (line: string) =>
      (await shell(`script -qec '${line}' /dev/null < /dev/null`)).text;
    const text = await onTerminal('$CLI backup - | $CLI restore - --data-dir shown');
    for (const progress of [/\d+\/\d+ keys and entries/, /MiB received/, /100% of/])
      t.regex(text, progress);
    t.regex(await onTerminal('$CLI backup -'), /standard output is a terminal/);
    t.regex(await onTerminal('$CLI restore - --data-dir typed'), /standard input is a terminal/);
  },
);

test.serial(
  'backup deletes the temporary files of killed runs, but not those of a running one',
  async t => {
    const kept = ['again.1.part', 'again.old.part', 'other.2.part'];
    for (const name of [...kept, 'again.2.part', 'again.part']) {
      writeFileSync(pathTo(name), '');
      if (name !== 'again.1.part') utimesSync(pathTo(name), 0, 0);
    }
    t.is((await runCli(['backup', pathTo('again'), '--url', cluster.url])).code, 0);
    t.deepEqual(
      readdirSync(cluster.folder)
        .filter(name => name.endsWith('.part'))
        .sort(),
      kept,
    );
    for (const name of kept) rmSync(pathTo(name));
  },
);

test.serial('backup rejects a response that a proxy has cut short without an error', async t => {
  const url = await startStandIn(t, (_, response) => {
    response.setHeader('content-type', 'application/octet-stream');
    response.end(readFileSync(pathTo('whole')).subarray(0, 2 * mebibyte));
  });
  for (const file of [pathTo('short'), '-']) {
    const { code, stderr } = await runCli(['backup', file, '--url', url]);
    t.is(code, 1);
    t.regex(stderr, /is truncated/);
  }
  t.false(readdirSync(pathTo('.')).some(name => name.startsWith('short')));
});

test.serial(
  'backup waits while four downloads stall, and continues when they disconnect',
  async t => {
    const stalled = await Promise.all(Array.from({ length: 4 }, startDownload));
    const waiting = cli.start('backup', pathTo('fifth'), '--url', cluster.url);
    await waiting.waitForOutput(/already sending 4 backups; waiting/);
    t.is((await cluster.send('PUT', '/v1/kv/meanwhile', '1')).status, 201);
    for (const response of stalled) response.destroy();
    t.like(await waiting.ended(), { code: 0 });
  },
);

test.serial('a download fails with the cause if the server dies midway', async t => {
  const response = await startDownload();
  const piped = cli.start('backup', '-', '--url', cluster.url);
  await once(piped.child.stdout, 'data');
  piped.child.stdout.pause();
  await cluster.kill('n0');
  await t.throwsAsync(buffer(response), { code: 'ECONNRESET' });
  piped.child.stdout.removeAllListeners('data').resume();
  const { code, text } = await piped.ended();
  t.is(code, 1);
  t.regex(text.slice(-1000), /is incomplete: no server can read journal entries/);
});

for (const security of ['accept', 'connect'] as const) {
  test.serial(`a backup through the gateway needs no token in the mode ${security}`, async t => {
    const { url, folder, security: files } = await TestCluster.start(t, { count: 1, security });
    t.like(await runCli(['backup', join(folder, 'b'), '--url', url, '--ca', files.caFile]), {
      code: 0,
      stderr: '',
    });
  });
}

testUnless(process.getuid?.() === 0 ? undefined : 'root')(
  'restore and recover as root give every file the owner of the data directory',
  async t => {
    const result = await shell(`install -d -o 10001 -g 10002 owned
      $CLI restore whole --data-dir owned > /dev/null
      chown -R 10001:10002 data
      $CLI recover data/n0 --yes > /dev/null
      find owned data ! -uid 10001 -o ! -gid 10002`);
    t.deepEqual(result, { code: 0, text: '' });
  },
);
