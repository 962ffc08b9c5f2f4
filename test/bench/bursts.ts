import { answerAtOnce } from './answer-at-once.ts';
import { type Figures, latenciesOf, type Result } from './figures.ts';
import { type HttpLoad, type HttpRequest, sendAll } from './http-load.ts';
import { cpuOfProcesses } from './job-peers.ts';
import { startBuild } from './own-side.ts';
import { bytesSent, residentMiB } from './processes.ts';
import type { Member, Sender, Side, Work } from './side.ts';
import type { LoadRow } from './suites.ts';

/*
 * Load is sent in bursts that alternate between the targets, so background noise affects all of
 * them and ratios can be computed per run. Warm-up is a request count rather than a duration,
 * because JIT compilation depends on the number of calls.
 */

export type Bench = {
  /** Multiplies all counts and durations. Use 1 for real measurements and less for a smoke test. */
  readonly scale: number;
  readonly runs: number;
  /** Starts the system to compare against, if any. */
  readonly beside: ((servers: number) => Promise<Side>) | undefined;
  /** Called when a row finishes, with one result per target. */
  done(...results: readonly Result[]): void;
};

const warmUpPuts = 65_000;
const warmUpClients = 64;
const burstSeconds = 2;
/** Fixed-rate runs are longer than bursts, so that they include rare pauses. */
const fixedRateSeconds = 4;
const burstMaxBytes = 96 * 1024 * 1024;
const perClientPerSecond = 20;
const probeMin = 20;
const kibibyte = 1024;
export const aPut: Work = { type: 'put', objects: 1, bytes: 256 };

/** The running clusters and the settings shared by the rows of a suite. */
type Stage = {
  readonly suite: string;
  readonly sides: readonly Side[];
  /** Puts per second that the slowest target sustains, or 0 if no row needs this value. */
  readonly capacity: number;
  readonly bench: Bench;
};

/** A target that supports a row's workload, with its results so far. */
type Contender = {
  readonly side: Side;
  readonly send: Sender;
  /** Undefined if the workload is sent through the SDK instead of HTTP. */
  readonly requests: readonly HttpRequest[] | undefined;
  readonly runs: Figures[];
  command: string;
};

export async function runLoads(
  suite: string,
  rows: readonly LoadRow[],
  bench: Bench,
): Promise<void> {
  for (const servers of new Set(rows.map(row => row.servers ?? 3))) {
    const sides: Side[] = [];
    try {
      sides.push(await startBuild('gossip-raft', { servers }));
      if (bench.beside !== undefined) sides.push(await bench.beside(servers));
      for (const side of sides) await warmUp(side.requests(aPut) ?? [], bench);
      const capacity = rows.some(row => row.ofCapacity) ? await capacityOf(sides, bench) : 0;
      for (const row of rows.filter(one => (one.servers ?? 3) === servers)) {
        bench.done(...(await runRow(row, { suite, sides, capacity, bench })));
      }
    } finally {
      for (const side of sides) await side.stop();
    }
  }
}

/** Sends the warm-up puts and returns their count. */
export async function warmUp(puts: readonly HttpRequest[], { scale }: Bench): Promise<number> {
  const count = atLeast(warmUpClients, warmUpPuts * scale);
  await sendAll(puts, { clients: warmUpClients, count });
  return count;
}

async function runRow(row: LoadRow, stage: Stage): Promise<readonly Result[]> {
  const { suite, sides, capacity, bench } = stage;
  const able = sides.flatMap(side => contendersFor(row.work, side));
  let problem: string | undefined;
  try {
    const perSecond = row.ofCapacity && capacity * row.ofCapacity;
    const load = perSecond ? fixedRate(perSecond, bench) : await burstOf(row, able, bench);
    // Run -1 is a warm-up. The order alternates because one burst affects the next.
    for (let run = -1; run < bench.runs; run += 1) {
      for (const one of run % 2 === 0 ? able : able.toReversed()) {
        const figures = await burst(one, row.work, load);
        if (run >= 0) one.runs.push(figures);
      }
    }
    const [ours] = able;
    if (ours !== undefined) ours.runs[0] = { ...ours.runs[0], ...(await alone(ours, load)) };
  } catch (error) {
    // Record the failure and continue with the rest of the report.
    problem = (error as Error).message;
  }
  return able.map(({ side, runs, command }) => ({
    ...{ suite, row: row.name, side: side.name, command, runs },
    ...(problem === undefined ? {} : { problem }),
  }));
}

/** Returns one participant, or none if the target does not support the workload. */
function contendersFor(work: Work, side: Side): Contender[] {
  const requests = side.requests(work);
  const send = side.ownClient?.(work) ?? (requests && (load => sendAll(requests, load)));
  return send === undefined ? [] : [{ side, send, requests, runs: [], command: '' }];
}

const atLeast = (least: number, count: number): number => Math.max(least, Math.round(count));

/** Sizes a burst to the number of requests that the slowest target handles in `burstSeconds`. */
async function burstOf(
  { work, clients }: Pick<LoadRow, 'work' | 'clients'>,
  able: readonly Pick<Contender, 'send'>[],
  { scale }: Bench,
): Promise<HttpLoad> {
  const few = { clients, count: Math.max(probeMin, 5 * clients) };
  let rate = Number.POSITIVE_INFINITY;
  for (const { send } of able) {
    rate = Math.min(rate, few.count / (await send(few)).seconds);
  }
  const bytes = work.type === 'put' ? work.objects * work.bytes : 1;
  const count = Math.min(rate * burstSeconds * scale, burstMaxBytes / bytes);
  return { clients, count: atLeast(2 * clients, count) };
}

/**
 * Spreads a fixed rate over enough clients that a request is rarely delayed by the previous one.
 */
function fixedRate(perSecond: number, { scale }: Bench): HttpLoad {
  const clients = Math.ceil(perSecond / perClientPerSecond);
  const turns = atLeast(2, perClientPerSecond * fixedRateSeconds * scale);
  return { clients, count: clients * turns, perSecond };
}

/** Measures the puts per second of the slowest target. */
async function capacityOf(sides: readonly Side[], bench: Bench): Promise<number> {
  const able = sides.flatMap(side => contendersFor(aPut, side));
  const load = await burstOf({ work: aPut, clients: warmUpClients }, able, bench);
  const rates: number[] = [];
  for (const { send } of able) {
    rates.push(load.count / (await send(load)).seconds);
  }
  return Math.min(...rates);
}

/** Measures the load generator's own throughput and latency against a no-op server. */
async function alone({ requests }: Contender, load: HttpLoad): Promise<Figures> {
  if (requests === undefined) return {};
  const server = await answerAtOnce();
  try {
    const same = requests.map(one => {
      const { pathname, search } = new URL(one.url);
      return { ...one, url: `${server.url}${pathname}${search}` };
    });
    const { seconds, microseconds } = await sendAll(same, load);
    return { ceiling: load.count / seconds, floor: latenciesOf(microseconds).p50 ?? Number.NaN };
  } finally {
    await server.close();
  }
}

async function burst(contender: Contender, work: Work, load: HttpLoad): Promise<Figures> {
  const { side, send } = contender;
  const members = await side.members();
  const before = { counts: await side.counts(), used: usedBy(members) };
  const { seconds, microseconds, command } = await send(load);
  const after = { used: usedBy(members), counts: await side.counts() };
  contender.command = command;

  const grown = (name: keyof typeof before.counts): number =>
    after.counts[name] - before.counts[name];
  if (work.type === 'put') mustHave(grown('objects'), load.count * work.objects, side.name);
  const servers = members.filter(({ role }) => role !== 'gateway');
  const cpuOf = (role: Member['role']): number =>
    (after.used.cpuUs[role] - before.used.cpuUs[role]) / load.count;
  const clientServer = members.find(({ role }) => role === 'gateway');
  return {
    ...{ rate: load.count / seconds, ...latenciesOf(microseconds) },
    ...{ leaderCpu: cpuOf('leader'), followerCpu: cpuOf('follower') / (servers.length - 1) },
    cpu: cpuOf('leader') + cpuOf('follower') + cpuOf('gateway'),
    memory: Math.max(...servers.map(({ pid }) => residentMiB(pid))),
    ...(clientServer && {
      clientServerCpu: cpuOf('gateway'),
      clientServerMemory: residentMiB(clientServer.pid),
    }),
    syncs: grown('syncs') / servers.length / load.count,
    entriesPerSync: grown('entries') / grown('syncs'),
    commandsPerMessage: grown('commands') / grown('commandMessages'),
    messages: grown('messages') / load.count,
    leaderBytes: (after.used.bytes - before.used.bytes) / kibibyte / load.count,
  };
}

function mustHave(found: number, expected: number, name: string): void {
  if (!Number.isFinite(found) || found === expected) return;
  throw new Error(`${name} acknowledged ${expected} objects, but its log contains ${found}`);
}

function usedBy(members: readonly Member[]) {
  const pidsOf = (role: Member['role']) => members.filter(one => one.role === role);
  const leader = pidsOf('leader')[0]?.pid ?? 0;
  return {
    cpuUs: {
      leader: cpuOfProcesses(pidsOf('leader')),
      follower: cpuOfProcesses(pidsOf('follower')),
      gateway: cpuOfProcesses(pidsOf('gateway')),
    },
    bytes: bytesSent(leader, new Set(pidsOf('follower').map(({ pid }) => pid))),
  };
}
