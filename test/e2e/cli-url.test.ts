import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { runCli } from '../fixtures/cli-runner.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const scope = new TeardownScope();
let cluster: TestCluster;
test.before(async () => {
  const options = { count: 1, timing: 'default', security: 'require' } as const;
  cluster = await TestCluster.start(scope, { ...options, limits: { bodyMaxBytes: 100_000 } });
});
test.after.always(() => scope.end());

const getEnv = () => ({ GOSSIP_RAFT_TOKEN: cluster.security.adminToken });
const byUrl = (): string[] => ['--url', cluster.url, '--ca', cluster.security.caFile];
const byFile = (): string[] => ['--config', join(cluster.folder, 'client.json')];
const run = (args: readonly string[], input = '') => runCli(args, { input, env: getEnv() });

/** Runs a command with `--url` and `--json`, and parses each line of its output. */
async function runJson(t: ExecutionContext, ...args: readonly string[]) {
  const { code, stdout, stderr } = await run([...args, ...byUrl(), '--json']);
  t.is(code, 0, `${args.join(' ')}: ${stderr}`);
  t.notRegex(stdout, /[^\P{Cc}\n]|\u202e/u);
  return stdout
    .trimEnd()
    .split('\n')
    .map(line => JSON.parse(line));
}

function start(t: ExecutionContext, args: readonly string[]) {
  const env = { ...process.env, ...getEnv() };
  const child = spawn(process.execPath, ['dist/main.js', ...args], { env });
  t.teardown(() => void child.kill('SIGKILL'));
  const running = { child, stdout: '', stderr: '', closed: once(child, 'close') };
  for (const name of ['stdout', 'stderr'] as const) {
    child[name].on('data', chunk => {
      running[name] += chunk;
    });
  }
  return running;
}

test.serial('commands work with only the URL, CA and token, and print JSON lines', async t => {
  const value = 'a\u001b[2J\u009b\u202eb\nc';
  await runJson(t, 'kv', 'SET', 'key', value);
  t.deepEqual(await runJson(t, 'kv', 'GET', 'key'), [{ key: 'key', value }]);
  const [{ id: lease }] = await runJson(t, 'lease', 'grant', '600');
  t.like(await runJson(t, 'lease', 'show', String(lease)), [{ id: lease, ttl_ms: 600_000 }]);
  const [{ id }] = await runJson(t, 'job', 'add', 'q', '{\n"n": 1\n}');
  t.like(await runJson(t, 'job', 'get', id), [{ id, payload: { n: 1 } }]);
  t.like(await runJson(t, 'queue', 'list'), [{ name: 'q', jobs: { ready: 1 } }]);
  const worker = start(t, ['worker', '-q', 'q', '-x', 'cat', '--json', ...byUrl()]);
  await until('the job to complete', () => worker.stdout.endsWith('\n'));
  t.deepEqual(JSON.parse(worker.stdout), { event: 'completed', id });
  t.like(await runJson(t, 'schedule', 'put', 's', '{"cron":"0 8 1 1 *","payload":1}'), [
    { id: 's' },
  ]);
  t.like(await runJson(t, 'member', 'list'), [{ id: 'n0', leader: true }]);
  t.like(await runJson(t, 'security', 'status'), [{ next: null, blockers: [] }]);
  t.like(await runJson(t, 'backup', join(cluster.folder, 'backup')), [{ keys: 1 }]);
});

test.serial('--url works for a token that may not read the cluster status', async t => {
  await runJson(t, 'role', 'put', 'keys-only', 'keys:read:key');
  await runJson(t, 'user', 'add', 'app', 'keys-only');
  const [{ token }] = await runJson(t, 'token', 'create', 'app');
  const env = { GOSSIP_RAFT_TOKEN: token, GOSSIP_RAFT_URL: cluster.url };
  const ca = ['--ca', cluster.security.caFile];
  t.like(await runCli(['kv', 'KEYS', 'key', ...ca], { env }), { code: 0, stdout: 'key\n' });
  for (const args of [
    ['status', ...ca],
    ['status', ...byFile()],
    ['doctor', ...byFile()],
  ]) {
    const { code, stderr } = await runCli(args, { env });
    t.is(code, 1);
    t.regex(stderr, /cluster:monitor/);
  }
});

test.serial(
  'a command refuses servers that do not belong to the cluster of the gateway',
  async t => {
    const other = await TestCluster.start(t, { count: 1 });
    const { body } = await other.get<object>('/v1/endpoints');
    // A gateway on another machine, whose own servers have the same local addresses.
    const gateway = createServer((_, response) =>
      response.end(JSON.stringify({ ...body, cluster_id: 'another' })),
    );
    await once(gateway.listen(0, '127.0.0.1'), 'listening');
    t.teardown(() => void gateway.close());
    const url = `http://127.0.0.1:${(gateway.address() as AddressInfo).port}`;
    const file = join(other.folder, 'logs.txt');
    writeFileSync(file, 'SET a b 1\n');
    const { code, stderr } = await runCli(['restore', '--from-text', file, '--url', url]);
    t.is(code, 1);
    t.regex(stderr, /belong to another cluster/);
    t.is((await other.send('GET', '/v1/kv/a')).status, 404);
  },
);

test.serial('a wrong use of --url fails with one line that says what to do', async t => {
  for (const [args, message] of [
    [[], /--config FILE, or a gateway with --url URL/],
    [['--url', cluster.url], /pass it with --ca FILE/],
    [['--url', cluster.url.replace('https', 'http')], /https/i],
    [['--url', 'https://user:secret@127.0.0.1'], /^(?!.*secret).*without credentials/],
    [[...byUrl(), ...byFile()], /not both/],
  ] as const) {
    const { code, stderr } = await run(['status', ...args]);
    t.is(code, 1);
    t.regex(stderr, message);
    t.regex(stderr, /^gossip-raft: .*\n$/);
  }
});

for (const [name, getTarget] of [
  ['a gateway', byUrl],
  ['gRPC', byFile],
] as const) {
  test.serial(
    `over ${name}, put stops at a bad line and resumes, and log returns the exact text`,
    async t => {
      const lines = Array.from(
        { length: 8000 },
        (_, n) => `{"n":${n},"id":12345678901234567890.10}`,
      );
      const file = join(cluster.folder, 'orders.ndjson');
      writeFileSync(file, lines.with(7000, '{"n":7000,"id').join('\n'));
      const failed = await run(['put', file, '--json', ...getTarget()]);
      const { first, ...result } = JSON.parse(failed.stdout);
      t.like(result, { stored: 7000, last: first + 6999, error: { line: 7001 } });
      t.is(failed.code, 1);
      t.regex(failed.stderr, /line 7001 of .*stored 7000 entries.*continue with --skip 7000\n$/);
      const tooLarge = `{"text":"${'x'.repeat(100_000)}"}`;
      const resumed = await run(
        ['put', '--skip', '7000', ...getTarget()],
        [...lines, tooLarge].join('\n'),
      );
      t.regex(
        resumed.stderr,
        /line 8001 of stdin: .*100000.*stored 1000 entries after skipping 7000/,
      );
      const { stdout } = await run(['log', '--from', String(first), ...getTarget()]);
      t.is(stdout, lines.map((line, index) => `${first + index}\t${line}\n`).join(''));
    },
  );
}

test.serial(
  'put streams a pipe and log follows it across restarts, and both end cleanly',
  async t => {
    const followers = [byUrl(), byFile()].map(target =>
      start(t, ['log', '-f', '-n', '1', ...target]),
    );
    const waitFor = (text: string) =>
      until(text, () => followers.every(({ stdout }) => stdout.includes(text)));
    await waitFor('"n":7999');
    const put = start(t, ['put', ...byUrl()]);
    put.child.stdin.write('{"before":\n  "\u009b\u202e"}\n');
    await waitFor('before');
    await cluster.kill('client', 'n0');
    put.child.stdin.write('{"after":2}\n');
    cluster.startServer('n0');
    cluster.startGateway();
    await waitFor('after');
    for (const { stdout } of followers) {
      const entries = ['16001\t{"before":"\\u009b\\u202e"}', '16002\t{"after":2}', ''];
      t.deepEqual(stdout.split('\n').slice(1), entries);
    }
    put.child.kill('SIGINT');
    t.deepEqual(await put.closed, [1, null]);
    t.regex(put.stderr, /interrupted; stored 2 entries: sequence numbers 16001 to 16002/);
    // As in `log --follow | head -1`.
    const reader = start(t, ['log', '--follow', ...byUrl()]);
    reader.child.stdout.once('data', () => reader.child.stdout.destroy());
    t.deepEqual([await reader.closed, reader.stderr], [[0, null], '']);
  },
);
