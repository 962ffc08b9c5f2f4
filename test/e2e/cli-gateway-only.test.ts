import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { hostname } from 'node:os';
import { join, resolve } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import {
  benchRow,
  gatewayRows,
  grpcRows,
  type Row,
  toArguments,
  writeInputFiles,
} from '../cli/url-commands.ts';
import { allowOnly, type CliResult, runCli } from '../fixtures/cli-runner.ts';
import { CliSession } from '../fixtures/cli-session.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/*
 * Runs the same commands on two equal clusters: on one with `--config`, and on the other with `--url`
 * from a process that can connect to the gateway only.
 */

type Target = {
  readonly cluster: TestCluster;
  readonly flags: readonly string[];
  readonly env: object;
  readonly session: CliSession;
  readonly values: Record<string, string>;
};

const scope = new TeardownScope();
let byConfig: Target;
let byUrl: Target;

async function startTarget(usesUrl: boolean): Promise<Target> {
  // With the default drivers, health would depend on the machine's container engine.
  const workloads = {
    drivers: ['process'],
    allow: { commands: [process.execPath], images: ['web'] },
  };
  const options = { count: 1, timing: 'default', security: 'require', workloads } as const;
  const cluster = await TestCluster.start(scope, options);
  const { folder, url, security } = cluster;
  writeInputFiles(folder);
  const config = join(folder, 'client.json');
  const [port] = await freePorts(1);
  const env = { GOSSIP_RAFT_TOKEN: security.adminToken, ...(usesUrl && allowOnly(url)) };
  const session = new CliSession(folder, env);
  scope.teardown(() => session.close());
  return {
    cluster,
    flags: usesUrl ? ['--url', url, '--ca', security.caFile] : ['--config', config],
    env,
    session,
    values: { ADDRESS: `localhost:${port}`, CONFIG: config },
  };
}

test.before(async () => {
  [byConfig, byUrl] = await Promise.all([startTarget(false), startTarget(true)]);
});
test.after.always(() => scope.end());

function start(t: ExecutionContext, { cluster, env }: Target, args: readonly string[]) {
  const options = { cwd: cluster.folder, env: { ...process.env, ...env } };
  const child = spawn(process.execPath, [resolve('dist/main.js'), ...args], options);
  t.teardown(() => void child.kill('SIGKILL'));
  const output = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const) {
    child[name].on('data', chunk => {
      output[name] += chunk;
    });
  }
  const ended = once(child, 'close').then(([code]): CliResult => ({ code: code ?? 0, ...output }));
  const waitFor = (pattern: RegExp) =>
    until(`${args.join(' ')} to print ${pattern}`, () => pattern.test(toText(output)));
  return { child, ended, waitFor };
}

const toText = ({ stdout, stderr }: Omit<CliResult, 'code'>): string => stdout + stderr;

async function runRow(t: ExecutionContext, target: Target, row: Row, ...flags: readonly string[]) {
  const args = toArguments(row, target.values, [...target.flags, ...flags]);
  // Each of `grpcRows` waits for a timeout, so they run at the same time.
  if (!row.runsForever && !grpcRows.includes(row)) return await target.session.run(args);
  const { child, ended, waitFor } = start(t, target, args);
  if (row.runsForever) await waitFor(row.output).then(() => child.kill('SIGTERM'));
  return await ended;
}

async function checkRow(t: ExecutionContext, target: Target, row: Row): Promise<CliResult> {
  const matches = async () => row.output.test(toText(await runRow(t, target, row)));
  if (row.polls) await until(row.line, matches, 60_000);
  const result = await runRow(t, target, row);
  const label = `${row.line.slice(0, 80)} ${target.flags[0]}: ${toText(result)}`;
  t.is(result.code, row.code ?? 0, label);
  t.regex(toText(result), row.output, label);
  if (row.saves) target.values[row.saves] = row.output.exec(toText(result))?.[1] ?? '';
  return result;
}

/** Hides what differs between any two clusters. */
const normalize = ({ code, stdout, stderr }: CliResult): string =>
  `${code}\n${stdout}\nstderr: ${stderr}`
    .replace(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, 'TIME')
    .replace(/grt_[\w-]+|\b[0-9a-f]{16}\b/g, 'TOKEN')
    .replace(/(localhost|127\.0\.0\.1):\d+/g, 'ADDRESS')
    .replace(/\b[a-z]+-[a-z]+-\d+\b/g, 'INSTANCE')
    .replace(/\S+(?=\/new\.backup)|(?<="folder":")[^"]+/g, 'FOLDER')
    // Only the writes through a gateway leave idempotency keys in a backup.
    .replace(/(?<=new\.backup: .*)[\d.]+ KiB/, 'SIZE')
    .replace(/\S+ lists no server/, 'SOURCE lists no server')
    .replace(/[\d.]+ s left|load \d+|\(n0 \d+\)|in \d+ ms|log entry \d+/g, 'MEASURED')
    .replace(/\b[0-9a-f]{30,}\b|test CA \w+/g, 'CERTIFICATE')
    .replace(/"(remaining_ms|due_in_ms|level|score|cpu|memory|token|epoch)":[\d.]+/g, '"$1":0');

/** Their output describes the processes and their timing. */
const measuringCommands = /^(status|doctor|member remove n1)/;

for (const [group, rows] of Object.entries(gatewayRows)) {
  test.serial(`the commands for ${group} need only the gateway, and act as over gRPC`, async t => {
    const compare = async (row: Row, run: (target: Target) => Promise<CliResult>) => {
      const [expected, actual] = await Promise.all(
        [byConfig, byUrl].map(async target => normalize(await run(target))),
      );
      if (!measuringCommands.test(row.line)) t.is(actual, expected, row.line.slice(0, 80));
    };
    for (const row of rows) {
      await compare(row, target => checkRow(t, target, row));
      if (row.alsoJson) await compare(row, target => runRow(t, target, row, '--json'));
    }
  });
}

test.serial('bench needs only the gateway', async t => {
  await checkRow(t, byUrl, benchRow);
});

test.serial('a command without an HTTP route says that it needs the gRPC ports', async t => {
  for (const { stderr } of await Promise.all(grpcRows.map(row => checkRow(t, byUrl, row))))
    t.regex(stderr, /^gossip-raft: .*the gRPC ports of .* do not respond.*\n$/);
});

test.serial('lock waits through the gateway, and ends its command if the lock is lost', async t => {
  const { cluster, flags } = byUrl;
  const lock = (...options: readonly string[]) =>
    start(t, byUrl, [
      'lock',
      'gate',
      ...options,
      ...flags,
      '--',
      'sh',
      '-c',
      'echo runs; exec cat',
    ]);
  const getLock = async () =>
    (await cluster.get<{ holder: string; lease: number; waiting: number }>('/v1/locks/gate')).body;
  const waitForQueue = (length: number) =>
    until(`${length} waiters`, async () => (await getLock()).waiting === length);
  const holder = lock('--ttl', '5');
  await holder.waitFor(/runs/);
  const holderPattern = `^${hostname()}:${holder.child.pid}:[0-9a-f-]{36}$`;
  t.regex((await getLock()).holder, new RegExp(holderPattern));
  t.regex((await lock().ended).stderr, /held by another client/);
  const quitter = lock('--wait', '60', '--ttl', '600');
  await waitForQueue(1);
  const successor = lock('--wait', '60');
  await waitForQueue(2);
  quitter.child.kill('SIGINT');
  t.like(await quitter.ended, { code: 1, stdout: '' });
  await cluster.send('DELETE', `/v1/leases/${(await getLock()).lease}`);
  t.like(await holder.ended, { code: 143, stderr: 'lost lock gate; terminating the command\n' });
  await successor.waitFor(/runs/);
  successor.child.stdin.end();
  t.like(await successor.ended, { code: 0 });
});

test.serial('membership changes through the gateway wait until they are complete', async t => {
  const cluster = await TestCluster.start(t, { count: 3 });
  await cluster.waitForHealth('GREEN');
  const run = async (...args: readonly string[]): Promise<string> =>
    toText(await runCli([...args, '--url', cluster.url], { env: allowOnly(cluster.url) }));
  const successor = (await cluster.leader()) === 'n1' ? 'n0' : 'n1';
  t.is(await run('leader', 'transfer', successor), `${successor} is the leader\n`);
  t.regex(await run('member', 'demote', 'n2'), /done: n0, n1, n2;/);
  t.like((await cluster.view()).members[2], { voter: false });
  t.regex(await run('member', 'promote', 'n2'), /done: n0, n1, n2;/);
  t.like((await cluster.view()).members[2], { voter: true });
  t.regex(await run('member', 'remove', successor), /done: n[01], n2; n\d is the leader\n$/);
});
