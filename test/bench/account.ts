import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { until } from '../fixtures/until.ts';
import type { ProbeCounts } from './account-probe.ts';
import {
  connectEtcd3,
  type EtcdSystem,
  startFloor,
  startGossipRaft,
} from './comparison/etcd-systems.ts';
import { createTempDirectory } from './queue-targets.ts';
import { value } from './target.ts';

/*
 * `npm run bench -- account` counts what one etcd put at the leader costs each of three servers, and
 * each process of the floor. One client sends the puts in sequence. The counts include periodic
 * work such as heartbeats, so a slow machine raises them slightly. It needs Linux and strace.
 */

const [warmUpCount, putCount] = [200, 1000];
const labels: Readonly<Record<keyof Account, string>> = {
  messages: 'Messages to other servers',
  envelopeBytes: 'Bytes of envelopes, with gossip',
  timers: 'Timers set',
  immediates: '`setImmediate` calls',
  threadPoolTrips: 'Thread-pool trips',
  eventLoopTurns: 'Event-loop turns',
  systemCalls: 'System calls',
};

type Account = ProbeCounts & { systemCalls: number };
type Column = { readonly title: string; readonly account: Account };

async function readProbe(directory: string, pid: number): Promise<ProbeCounts> {
  const path = join(directory, String(pid));
  rmSync(path, { force: true });
  process.kill(pid, 'SIGUSR2');
  await until(`process ${pid} to report its counts`, () => existsSync(path));
  return JSON.parse(readFileSync(path, 'utf8'));
}

/** Attaches strace to all threads. The returned function detaches it and returns the count. */
async function traceSystemCalls(directory: string, pid: number): Promise<() => Promise<number>> {
  const path = join(directory, `${pid}.strace`);
  const strace = spawn('strace', ['-f', '-c', '-U', 'calls,name', '-o', path, '-p', String(pid)]);
  const exited = once(strace, 'exit');
  const message = String(await once(strace.stderr, 'data'));
  if (!message.includes('attached')) throw new Error(`cannot trace process ${pid}: ${message}`);
  return async () => {
    strace.kill('SIGINT');
    await exited;
    return Number(/(\d+) total/.exec(readFileSync(path, 'utf8'))?.[1]);
  };
}

/** Returns the accounts of the leader and of a follower. */
async function measure(scope: TeardownScope, directory: string, system: EtcdSystem) {
  const [leader = ''] = await system.listEndpoints();
  const client = connectEtcd3(scope, leader);
  const put = async (count: number): Promise<void> => {
    for (let done = 0; done < count; done += 1) await client.put('bench').value(value);
  };
  const pids = system.servers.map(({ pid }) => pid as number);
  const readProbes = () => Promise.all(pids.map(pid => readProbe(directory, pid)));
  await put(warmUpCount);
  const before = await readProbes();
  await put(putCount);
  const after = await readProbes();
  // Tracing slows the servers down, so it gets its own puts.
  const traces = await Promise.all(pids.map(pid => traceSystemCalls(directory, pid)));
  await put(putCount);
  const systemCalls = await Promise.all(traces.map(stop => stop()));
  const accounts = after.map((counts, index) => {
    const account = { ...counts, systemCalls: systemCalls[index] ?? Number.NaN };
    for (const [name, count] of Object.entries(before[index] ?? {}))
      account[name as keyof ProbeCounts] -= count;
    return account;
  });
  // The leader sends the most messages.
  accounts.sort((a, b) => b.messages - a.messages);
  return ['leader', 'follower'].map((role, index) => ({
    title: `${system.name} ${role}`,
    account: accounts[index] as Account,
  }));
}

function formatTable(columns: readonly Column[]): string {
  const rows = Object.entries(labels).map(([name, label]) => [
    label,
    ...columns.map(({ account }) => (account[name as keyof Account] / putCount).toFixed(1)),
  ]);
  const titles = ['Per put', ...columns.map(({ title }) => title)];
  return [titles, titles.map(() => '---'), ...rows].map(row => `| ${row.join(' | ')} |\n`).join('');
}

if (spawnSync('strace', ['-V']).error !== undefined)
  throw new Error('cannot count system calls: strace is not installed');
const columns: Column[] = [];
for (const start of [startGossipRaft, startFloor]) {
  const scope = new TeardownScope();
  try {
    const directory = createTempDirectory(scope);
    process.env['ACCOUNT_DIRECTORY'] = directory;
    process.env['NODE_OPTIONS'] = `--import=${new URL('account-probe.js', import.meta.url)}`;
    columns.push(...(await measure(scope, directory, await start(scope))));
  } finally {
    await scope.end();
  }
}
process.stdout.write(formatTable(columns));
