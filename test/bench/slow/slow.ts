import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { until } from '../../fixtures/until.ts';
import { hasCloudDelays, runWithDelays } from '../comparison/delays.ts';
import { print } from '../measure.ts';
import { limitCpu } from './cpu-limit.ts';
import { indexes, type System, systems } from './systems.ts';
import { runUsers } from './users.ts';

/*
 * `npm run bench -- slow [--rows PATTERN]`: availability with little CPU, slow disks and a log to
 * replay, beside etcd. It fails if our cluster fails a call, loses a lock or holds a needless election.
 */

type Row = {
  readonly name: string;
  readonly cores?: number;
  readonly syncMs?: number;
  readonly keyCount?: number;
  /** Each writer's pause between two writes. */
  readonly pauseMs: number;
  /** The number of elections that the scenario requires. */
  readonly elections: number;
  run(system: System, servers: readonly ChildProcess[]): Promise<void>;
};

const keysPerRequest = 1000;

const eventually = <Value>(what: string, attempt: () => Promise<Value | false>): Promise<Value> =>
  until(what, () => attempt().catch(() => wait(250, undefined)), 180_000);

const findLeader = (system: System): Promise<number> =>
  eventually('a leader', async () => {
    const index = (await Promise.all(indexes.map(system.isLeader))).indexOf(true);
    return index >= 0 && index;
  });

async function restartInTurn(system: System, servers: readonly ChildProcess[]): Promise<void> {
  const leader = await findLeader(system);
  for (const index of [...indexes.filter(other => other !== leader), leader]) {
    const server = servers[index] as ChildProcess;
    server.kill('SIGTERM');
    await once(server, 'exit');
    system.start(index);
    await eventually(`server ${index} to be ready`, () => system.isReady(index));
  }
}

async function killLeader(system: System, servers: readonly ChildProcess[]): Promise<void> {
  await wait(3000);
  servers[await findLeader(system)]?.kill('SIGKILL');
  await wait(12_000);
}

const rows: readonly Row[] = [
  { name: '0.1 core', cores: 0.1, pauseMs: 0, elections: 0, run: () => wait(40_000) },
  { name: 'slow disks', syncMs: 600, pauseMs: 50, elections: 0, run: () => wait(20_000) },
  { name: 'slow failover', syncMs: 300, pauseMs: 50, elections: 1, run: killLeader },
  { name: 'rolling restart', keyCount: 300_000, pauseMs: 50, elections: 1, run: restartInTurn },
];

/** Prints the figures of one run, and returns whether the system stayed available. */
async function measure(
  title: string,
  row: Row,
  create: (scope: TeardownScope) => Promise<System>,
): Promise<boolean> {
  const [scope, limitScope] = [new TeardownScope(), new TeardownScope()];
  try {
    const system = await create(scope);
    const startedAtMs = performance.now();
    const servers = indexes.map(index => {
      const server = system.start(index);
      if (row.cores !== undefined) limitCpu(limitScope, server.pid as number, row.cores);
      return server;
    });
    await eventually('the first write', () => system.write(0));
    const firstWriteMs = performance.now() - startedAtMs;
    for (const index of indexes) await eventually('each server', () => system.write(index));
    for (let first = 0; first < (row.keyCount ?? 0); first += keysPerRequest) {
      const keys = Array.from({ length: keysPerRequest }, (_, index) => `key/${first + index}`);
      await eventually('the keys', () => system.putKeys(keys));
    }
    if (row.elections > 0) await system.enableFailover();
    const { writes, longestGapMs, lastTerm, failures } = await runUsers(system, row.pauseMs, () =>
      row.run(system, servers),
    );
    print(
      title,
      `first write after ${(firstWriteMs / 1000).toFixed(1)} s, ${writes} writes, longest gap ` +
        `${(longestGapMs / 1000).toFixed(2)} s, ${lastTerm} terms, ${failures.length} failed`,
    );
    for (const failure of failures.slice(0, 3)) print('', failure);
    return failures.length === 0 && lastTerm <= 1 + row.elections;
  } finally {
    await scope.end();
    await limitScope.end();
  }
}

export async function benchSlow(...args: string[]): Promise<void> {
  const { values } = parseArgs({ args, options: { rows: { type: 'string', default: '' } } });
  const runs = rows
    .flatMap(row => [false, true].map(hasTls => ({ row, hasTls })))
    .flatMap(({ row, hasTls }) =>
      Object.entries(systems).map(([name, create]) => ({
        title: `${row.name}, ${name}${hasTls ? ', TLS' : ''}`,
        row,
        isOurs: name !== 'etcd',
        create: (scope: TeardownScope) => create(scope, hasTls),
      })),
    )
    .filter(({ title }) => new RegExp(values.rows).test(title));
  if (runs.length === 0) throw new Error(`--rows: no row matches "${values.rows}"`);
  for (const { title, row, isOurs, create } of runs) {
    const command = [...process.argv.slice(0, 3), '--rows', `^${title}$`];
    const hasPassed =
      row.syncMs === undefined || hasCloudDelays
        ? await measure(title, row, create)
        : (await runWithDelays({ syncMs: row.syncMs, roundTripMs: 0 }, command)) === 0;
    if (isOurs && !hasPassed) process.exitCode = 1;
  }
}
