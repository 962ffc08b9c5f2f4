import type { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import type { Group, Row, Schedule } from './comparison/row.ts';
import { buildRequests, startBuild } from './gossip-raft-target.ts';
import { type HttpLoad, type HttpRequest, sendAll } from './http-load.ts';
import { type Metrics, summarizeLatencies, toSample } from './metrics.ts';
import { startNoopServer } from './noop-server.ts';
import { bytesSent, residentMiB } from './processes.ts';
import { readCpuTimeUs } from './queue-targets.ts';
import type { LoadRow } from './suites.ts';
import type { Member, Sender, Target, Workload } from './target.ts';

/*
 * A turn is a burst of requests. Warm-up is a request count rather than a duration, because
 * JIT compilation depends on the number of calls.
 */

export type BenchOptions = {
  /** Multiplies all counts and durations. Use 1 for real measurements and less for a smoke test. */
  readonly scale: number;
  /** Starts the system to compare against, if any. */
  readonly startBaseline: ((servers: number, isEmbedded?: boolean) => Promise<Target>) | undefined;
  /** `etcd`, the only baseline that the `scale` suite supports, or the folder of a build. */
  readonly baselineName?: string;
  /** Restricts the `scale` suite to these rows, such as `13` or `5+45`. */
  readonly sizes?: readonly string[] | undefined;
  /** Replaces the idle period of every row of the `scale` suite. */
  readonly idleSeconds?: number | undefined;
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

/** One turn to warm up and two to measure, for work of a fixed size. */
export const burstSchedule: Schedule = { warmUpMs: 1, turnsPerRun: 2, turnMs: 0 };

type LoadSystem = Target & {
  /** Puts per second that the slowest system sustains, or 0 if no row has a fixed rate. */
  readonly capacity: number;
};

/** A system under test that supports the current workload. */
type Participant = {
  readonly target: Target;
  readonly send: Sender;
  /** Undefined if the workload is sent through the SDK instead of HTTP. */
  readonly requests: readonly HttpRequest[] | undefined;
};

/** Returns one group for each size of cluster. */
export function createLoadGroups(
  rows: readonly LoadRow[],
  bench: BenchOptions,
): Group<LoadSystem>[] {
  const isEmbedded = rows.every(row => row.isEmbedded);
  const startOwnBuild = (servers: number) => startBuild('Gossip-Raft', { servers, isEmbedded });
  return [...new Set(rows.map(row => row.servers ?? 3))].map(servers => ({
    rows: rows.filter(row => (row.servers ?? 3) === servers).map(row => createRow(row, bench)),
    async start(scope) {
      const targets: Target[] = [];
      for (const start of [startOwnBuild, bench.startBaseline ?? []].flat()) {
        const target = await start(servers, isEmbedded);
        scope.teardown(() => target.stop());
        targets.push(target);
        await warmUp(target.requests(singlePut) ?? [], bench);
      }
      const capacity = rows.some(row => row.capacityFraction)
        ? await measureCapacity(targets, bench)
        : 0;
      return targets.map(target => ({ ...target, capacity }));
    },
  }));
}

export type OwnSystem = { readonly name: string; readonly cluster: TestCluster };

/** Starts and warms up this build, for rows without a baseline. */
export async function startWarmCluster(
  scope: TeardownScope,
  bench: BenchOptions,
  limits = {},
): Promise<OwnSystem> {
  const cluster = await TestCluster.start(scope, { timing: 'default', limits });
  await warmUp(buildRequests(singlePut, cluster.url), bench);
  return { name: 'Gossip-Raft', cluster };
}

export async function warmUp(puts: readonly HttpRequest[], { scale }: BenchOptions): Promise<void> {
  const count = atLeast(warmUpClients, warmUpPuts * scale);
  await sendAll(puts, { clients: warmUpClients, count });
}

const createRow = (row: LoadRow, bench: BenchOptions): Row<LoadSystem> => ({
  name: row.name,
  unit: 'per second',
  schedule: burstSchedule,
  async prepare(system) {
    const [participant] = createParticipants(row.work, system);
    if (participant === undefined) return undefined;
    const load = row.capacityFraction
      ? fixedRate(system.capacity * row.capacityFraction, bench)
      : await sizeBurst(row, [participant], bench);
    const generator = system.build && (await measureGenerator(participant, load));
    return async () =>
      toSample({ ...(await runBurst(participant, row.work, load)), ...generator }, 'rate');
  },
});

/** Returns one participant, or none if the target does not support the workload. */
function createParticipants(workload: Workload, target: Target): Participant[] {
  const requests = target.requests(workload);
  const send = target.sdkSender?.(workload) ?? (requests && (load => sendAll(requests, load)));
  return send === undefined ? [] : [{ target, send, requests }];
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
  const { seconds, microseconds } = await send(load);
  const statsAfter = { used: readResourceUsage(members), counts: await target.readCounters() };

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
