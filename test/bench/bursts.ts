import { startBuild } from './gossip-raft-target.ts';
import { type HttpLoad, type HttpRequest, sendAll } from './http-load.ts';
import { type Metrics, type Result, summarizeLatencies } from './metrics.ts';
import { startNoopServer } from './noop-server.ts';
import { bytesSent, residentMiB } from './processes.ts';
import { readCpuTimeUs } from './queue-targets.ts';
import type { LoadRow } from './suites.ts';
import type { Member, Sender, Target, Workload } from './target.ts';

/*
 * Load is sent in bursts that alternate between the targets, so background noise affects all of
 * them and ratios can be computed per run. Warm-up is a request count rather than a duration,
 * because JIT compilation depends on the number of calls.
 */

export type BenchOptions = {
  /** Multiplies all counts and durations. Use 1 for real measurements and less for a smoke test. */
  readonly scale: number;
  readonly runs: number;
  /** Starts the system to compare against, if any. */
  readonly startBaseline: ((servers: number, isEmbedded?: boolean) => Promise<Target>) | undefined;
  /** Whether the baseline is etcd, the only one that the `scale` suite supports. */
  readonly isBaselineEtcd?: boolean;
  /** Restricts the `scale` suite to these rows, such as `13` or `5+45`. */
  readonly sizes?: readonly string[] | undefined;
  /** Replaces the idle period of every row of the `scale` suite. */
  readonly idleSeconds?: number | undefined;
  /**
   * Called after each benchmark case (one row of the report), with one result per system under
   * test.
   */
  onResults(...results: readonly Result[]): void;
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
export const singlePut: Workload = { type: 'put', objects: 1, bytes: 256 };

/** The running clusters and the settings shared by all benchmark cases of a suite. */
type SuiteContext = {
  readonly suite: string;
  readonly targets: readonly Target[];
  /** Puts per second that the slowest system sustains, or 0 if the suite has no fixed-rate case. */
  readonly capacity: number;
  readonly bench: BenchOptions;
};

/** A system under test that supports the current workload, with its results so far. */
type Participant = {
  readonly target: Target;
  readonly send: Sender;
  /** Undefined if the workload is sent through the SDK instead of HTTP. */
  readonly requests: readonly HttpRequest[] | undefined;
  readonly runs: Metrics[];
  command: string;
};

export async function runLoads(
  suite: string,
  rows: readonly LoadRow[],
  bench: BenchOptions,
): Promise<void> {
  const isEmbedded = rows.every(row => row.isEmbedded);
  for (const servers of new Set(rows.map(row => row.servers ?? 3))) {
    const targets: Target[] = [];
    try {
      targets.push(await startBuild('gossip-raft', { servers, isEmbedded }));
      if (bench.startBaseline !== undefined)
        targets.push(await bench.startBaseline(servers, isEmbedded));
      for (const target of targets) await warmUp(target.requests(singlePut) ?? [], bench);
      const capacity = rows.some(row => row.capacityFraction)
        ? await measureCapacity(targets, bench)
        : 0;
      for (const row of rows.filter(candidate => (candidate.servers ?? 3) === servers)) {
        bench.onResults(...(await runRow(row, { suite, targets, capacity, bench })));
      }
    } finally {
      for (const target of targets) await target.stop();
    }
  }
}

/** Sends the warm-up puts and returns their count. */
export async function warmUp(
  puts: readonly HttpRequest[],
  { scale }: BenchOptions,
): Promise<number> {
  const count = atLeast(warmUpClients, warmUpPuts * scale);
  await sendAll(puts, { clients: warmUpClients, count });
  return count;
}

async function runRow(row: LoadRow, context: SuiteContext): Promise<readonly Result[]> {
  const { suite, targets, capacity, bench } = context;
  const participants = targets.flatMap(target => createParticipants(row.work, target));
  let problem: string | undefined;
  try {
    const perSecond = row.capacityFraction && capacity * row.capacityFraction;
    const load = perSecond
      ? fixedRate(perSecond, bench)
      : await sizeBurst(row, participants, bench);
    // Run -1 is a warm-up. Reverse the order of the systems in every other run, because one burst
    // of requests affects the next.
    for (let run = -1; run < bench.runs; run += 1) {
      for (const participant of run % 2 === 0 ? participants : participants.toReversed()) {
        const metrics = await runBurst(participant, row.work, load);
        if (run >= 0) participant.runs.push(metrics);
      }
    }
    const [ours] = participants;
    if (ours !== undefined)
      ours.runs[0] = { ...ours.runs[0], ...(await measureGenerator(ours, load)) };
  } catch (error) {
    // Record the failure and continue with the rest of the report.
    problem = (error as Error).message;
  }
  return participants.map(({ target, runs, command }) => ({
    ...{ suite, row: row.name, side: target.name, command, runs },
    ...(problem === undefined ? {} : { problem }),
  }));
}

/** Returns one participant, or none if the target does not support the workload. */
function createParticipants(workload: Workload, target: Target): Participant[] {
  const requests = target.requests(workload);
  const send = target.sdkSender?.(workload) ?? (requests && (load => sendAll(requests, load)));
  return send === undefined ? [] : [{ target, send, requests, runs: [], command: '' }];
}

const atLeast = (min: number, count: number): number => Math.max(min, Math.round(count));

/** Sizes a burst to the number of requests that the slowest target handles in `burstSeconds`. */
async function sizeBurst(
  { work: workload, clients }: Pick<LoadRow, 'work' | 'clients'>,
  participants: readonly Pick<Participant, 'send'>[],
  { scale }: BenchOptions,
): Promise<HttpLoad> {
  const probe = { clients, count: Math.max(probeMin, 5 * clients) };
  let rate = Number.POSITIVE_INFINITY;
  for (const { send } of participants) {
    rate = Math.min(rate, probe.count / (await send(probe)).seconds);
  }
  const bytes = workload.type === 'put' ? workload.objects * workload.bytes : 1;
  const count = Math.min(rate * burstSeconds * scale, burstMaxBytes / bytes);
  return { clients, count: atLeast(2 * clients, count) };
}

/**
 * Spreads a fixed rate over enough clients that a request is rarely delayed by the previous one.
 */
function fixedRate(perSecond: number, { scale }: BenchOptions): HttpLoad {
  const clients = Math.ceil(perSecond / perClientPerSecond);
  const requestsPerClient = atLeast(2, perClientPerSecond * fixedRateSeconds * scale);
  return { clients, count: clients * requestsPerClient, perSecond };
}

/** Measures the puts per second of the slowest target. */
async function measureCapacity(targets: readonly Target[], bench: BenchOptions): Promise<number> {
  const participants = targets.flatMap(target => createParticipants(singlePut, target));
  const load = await sizeBurst({ work: singlePut, clients: warmUpClients }, participants, bench);
  const rates: number[] = [];
  for (const { send } of participants) {
    rates.push(load.count / (await send(load)).seconds);
  }
  return Math.min(...rates);
}

/** Measures the load generator's own throughput and latency against a no-op server. */
async function measureGenerator({ requests }: Participant, load: HttpLoad): Promise<Metrics> {
  if (requests === undefined) return {};
  const server = await startNoopServer();
  try {
    const redirected = requests.map(request => {
      const { pathname, search } = new URL(request.url);
      return { ...request, url: `${server.url}${pathname}${search}` };
    });
    const { seconds, microseconds } = await sendAll(redirected, load);
    return {
      ceiling: load.count / seconds,
      floor: summarizeLatencies(microseconds).p50 ?? Number.NaN,
    };
  } finally {
    await server.close();
  }
}

async function runBurst(
  participant: Participant,
  workload: Workload,
  load: HttpLoad,
): Promise<Metrics> {
  const { target, send } = participant;
  const members = await target.members();
  const statsBefore = { counts: await target.readCounters(), used: readResourceUsage(members) };
  const { seconds, microseconds, command } = await send(load);
  const statsAfter = { used: readResourceUsage(members), counts: await target.readCounters() };
  participant.command = command;

  const delta = (name: keyof typeof statsBefore.counts): number =>
    statsAfter.counts[name] - statsBefore.counts[name];
  if (workload.type === 'put')
    assertObjectCount(delta('objects'), load.count * workload.objects, target.name);
  const servers = members.filter(({ role }) => role !== 'gateway');
  const cpuPerRequest = (role: Member['role']): number =>
    (statsAfter.used.cpuUs[role] - statsBefore.used.cpuUs[role]) / load.count;
  const gateway = members.find(({ role }) => role === 'gateway');
  return {
    ...{ rate: load.count / seconds, ...summarizeLatencies(microseconds) },
    ...{
      leaderCpu: cpuPerRequest('leader'),
      followerCpu: cpuPerRequest('follower') / (servers.length - 1),
    },
    cpu: cpuPerRequest('leader') + cpuPerRequest('follower') + cpuPerRequest('gateway'),
    memory: Math.max(...servers.map(({ pid }) => residentMiB(pid))),
    ...(gateway && {
      clientServerCpu: cpuPerRequest('gateway'),
      clientServerMemory: residentMiB(gateway.pid),
    }),
    syncs: delta('syncs') / servers.length / load.count,
    entriesPerSync: delta('entries') / delta('syncs'),
    commandsPerMessage: delta('commands') / delta('commandMessages'),
    messages: delta('messages') / load.count,
    leaderBytes: (statsAfter.used.bytes - statsBefore.used.bytes) / kibibyte / load.count,
  };
}

function assertObjectCount(found: number, expected: number, name: string): void {
  if (!Number.isFinite(found) || found === expected) return;
  throw new Error(`${name} acknowledged ${expected} objects, but its log contains ${found}`);
}

function readResourceUsage(members: readonly Member[]) {
  const withRole = (role: Member['role']) => members.filter(member => member.role === role);
  const leader = withRole('leader')[0]?.pid ?? 0;
  return {
    cpuUs: {
      leader: readCpuTimeUs(withRole('leader')),
      follower: readCpuTimeUs(withRole('follower')),
      gateway: readCpuTimeUs(withRole('gateway')),
    },
    bytes: bytesSent(leader, new Set(withRole('follower').map(({ pid }) => pid))),
  };
}
