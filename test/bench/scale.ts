import { setTimeout as wait } from 'node:timers/promises';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { type BenchOptions, singlePut } from './bursts.ts';
import { type Group, onceSchedule } from './comparison/row.ts';
import { sendAll } from './http-load.ts';
import { median } from './measure.ts';
import { type Metrics, toSample } from './metrics.ts';
import { residentMiB, startCountingBytes } from './processes.ts';
import { readCpuTimeUs } from './queue-targets.ts';
import {
  type ScaleStatus,
  type ScaleTarget,
  type StartScaleTarget,
  spawnEtcd,
  spawnGossipRaft,
} from './scale-targets.ts';
import type { ScaleRow } from './suites.ts';

const startTimeoutMs = 180_000;
const writeIntervalMs = 250;
/** Reading every server's status costs CPU, so the pause between polls grows with the cluster. */
const pollPausePerServerMs = 20;
/** Time for JIT compilation to finish and unused links to close. */
const settleMs = 10_000;
/** CPU and messages are sampled for the same time at every size, however long the idle period is. */
const sampleMaxMs = 30_000;
const loadClients = 64;
/** Every process compiles its own code, so the time to reach full speed grows with the cluster. */
const warmUpMsPerServer = 5000;
const burstCount = 5;
const burstSeconds = 2;
/** Entries this large make headers and heartbeats a negligible part of the leader's traffic. */
const largePut = { type: 'put', objects: 1, bytes: 65_536 } as const;
const largePutCount = 100;

/** `idleMs` is 0 once the system has idled. */
type Participant = { readonly name: string; readonly spawn: StartScaleTarget; idleMs: number };

/** Measures start time, idle cost and throughput at one size of cluster. */
export function createScaleGroup(row: ScaleRow, bench: BenchOptions): Group<Participant> {
  const idleMs = (bench.idleSeconds ?? row.idleSeconds * bench.scale) * 1000;
  const participants: Participant[] = [{ name: 'Gossip-Raft', spawn: spawnGossipRaft, idleMs }];
  if (bench.baselineName === 'etcd' && row.nonVoters === undefined)
    participants.push({ name: 'etcd', spawn: spawnEtcd, idleMs: Math.min(idleMs, sampleMaxMs) });
  return {
    start: async () => participants,
    rows: [
      {
        name: row.name,
        unit: 's',
        schedule: onceSchedule,
        prepare: participant => async () =>
          toSample(await runCluster(participant, row, bench), 'firstWrite'),
      },
    ],
  };
}

/** Starts a new cluster. Every run has the load, so that the systems alternate; only the first idles. */
async function runCluster(
  participant: Participant,
  row: ScaleRow,
  bench: BenchOptions,
): Promise<Metrics> {
  const { spawn, idleMs } = participant;
  participant.idleMs = 0;
  const scope = new TeardownScope();
  try {
    const target = await spawn(scope, row);
    const start = await measureStart(target);
    await wait(Math.min(settleMs, idleMs / 2));
    const idle = idleMs > 0 && (await measureIdle(target, idleMs));
    return { ...start, ...idle, ...(row.hasLoad && (await measureLoad(target, bench))) };
  } finally {
    await scope.end();
  }
}

async function measureStart(target: ScaleTarget): Promise<Metrics> {
  const getElapsedSeconds = (): number => (performance.now() - target.spawnedAtMs) / 1000;
  await waitForFirstWrite(target);
  const firstWrite = getElapsedSeconds();
  await waitForConvergence(target);
  const converged = getElapsedSeconds();
  const startCpu = readCpuTimeUs(target.pids.map(pid => ({ pid }))) / 1e6 / target.pids.length;
  return { servers: target.pids.length, firstWrite, converged, startCpu };
}

/** Keeps sending writes without cancelling any, because a system may hold one until it times out. */
async function waitForFirstWrite(target: ScaleTarget): Promise<void> {
  const written = new AbortController();
  const { signal } = written;
  const deadlineMs = performance.now() + startTimeoutMs;
  while (!signal.aborted) {
    if (performance.now() > deadlineMs) {
      written.abort();
      throw new Error(`no write succeeded within ${startTimeoutMs / 1000} s`);
    }
    for (const { url, method, headers, body = null } of target.requests(singlePut, 0)) {
      const options = { method, headers, body, signal: AbortSignal.any([signal]) };
      fetch(url, options).then(
        ({ ok }) => ok && written.abort(),
        () => undefined,
      );
    }
    await wait(writeIntervalMs, undefined, { signal }).catch(() => undefined);
  }
}

async function waitForConvergence(target: ScaleTarget): Promise<ScaleStatus> {
  const deadlineMs = performance.now() + startTimeoutMs;
  while (performance.now() < deadlineMs) {
    const status = await target.readStatus().catch(() => undefined);
    if (status?.hasConverged) return status;
    await wait(pollPausePerServerMs * target.pids.length);
  }
  throw new Error(`the servers did not converge within ${startTimeoutMs / 1000} s`);
}

const mean = (values: readonly number[]): number =>
  values.reduce((sum, value) => sum + value, 0) / values.length;

async function measureIdle(target: ScaleTarget, idleMs: number): Promise<Metrics> {
  const { pids } = target;
  const { leader, term } = await waitForConvergence(target);
  const sampleMs = Math.min(idleMs, sampleMaxMs);
  const readMessages = async () => ({
    sent: await target.readMessages?.(),
    atMs: performance.now(),
  });
  const readCpuUs = (): number[] => pids.map(pid => readCpuTimeUs([{ pid }]));
  const before = await readMessages();
  const cpuBeforeUs = readCpuUs();
  await wait(sampleMs);
  const cpuPercents = readCpuUs().map(
    (cpuUs, server) => (cpuUs - (cpuBeforeUs[server] ?? 0)) / 10 / sampleMs,
  );
  const after = await readMessages();
  const getFollowerRate = (kind: 'heartbeats' | 'all'): number => {
    const counts = pids.map(
      (_, server) =>
        (after.sent?.[server]?.[kind] ?? Number.NaN) -
        (before.sent?.[server]?.[kind] ?? Number.NaN),
    );
    return (1000 * mean(counts.toSpliced(leader, 1))) / (after.atMs - before.atMs);
  };
  await wait(idleMs - sampleMs);
  return {
    idleCpu: mean(cpuPercents),
    leaderIdleCpu: cpuPercents[leader] ?? Number.NaN,
    followerHeartbeats: getFollowerRate('heartbeats'),
    followerMessages: getFollowerRate('all') - getFollowerRate('heartbeats'),
    memory: Math.max(...pids.map(residentMiB)),
    idleSeconds: idleMs / 1000,
    elections: (await waitForConvergence(target)).term - term,
  };
}

async function measureLoad(target: ScaleTarget, bench: BenchOptions): Promise<Metrics> {
  const puts = target.requests(singlePut, (await waitForConvergence(target)).leader);
  let rate = 0;
  const sendBurst = async (): Promise<number> => {
    const count = Math.max(2 * loadClients, Math.round(rate * burstSeconds));
    rate = count / (await sendAll(puts, { clients: loadClients, count })).seconds;
    return rate;
  };
  const warmAtMs = performance.now() + warmUpMsPerServer * target.pids.length * bench.scale;
  do await sendBurst();
  while (performance.now() < warmAtMs);
  const bursts: number[] = [];
  while (bursts.length < burstCount) bursts.push(await sendBurst());
  return { rate: median(bursts), copies: await countCopies(target) };
}

/** Returns the bytes that the leader sends to its followers per byte written. */
async function countCopies(target: ScaleTarget): Promise<number> {
  const { leader } = await waitForConvergence(target);
  const followers = new Set(target.pids.toSpliced(leader, 1));
  const countBytes = startCountingBytes(target.pids[leader] ?? 0, followers);
  await sendAll(target.requests(largePut, leader), { clients: 1, count: largePutCount });
  await waitForConvergence(target);
  return countBytes() / (largePutCount * largePut.bytes);
}
