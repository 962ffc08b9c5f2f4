import assert from 'node:assert/strict';
import { setTimeout as wait } from 'node:timers/promises';
import { previousRelease } from '../compatibility/release-table.ts';
import type { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import type { BenchOptions } from './bursts.ts';
import type { Group } from './comparison/row.ts';
import { createFilledGroup, fillInBatches, keyName, scaleCount } from './filled-clusters.ts';
import { putKeys, startBuild } from './gossip-raft-target.ts';
import { type Metrics, summarizeLatencies } from './metrics.ts';
import { readCpuTimeUs } from './queue-targets.ts';
import type { ExpiryRow } from './suites.ts';
import { deadlineHeaders, value } from './target.ts';

/** A TTL counts from the time its write is applied, so queued writes would spread the deadlines. */
const concurrency = 1;
const longTtlSeconds = 3600;
/** The time allowed for setting all TTLs, as a multiple of the time it took to create the keys. */
const rewriteTimeFactor = 2;
const rewriteMarginMs = 1000;
/** A concurrent client puts a key at this interval, without waiting for earlier responses. */
const putIntervalMs = 10;
/** The puts start this long before the deadline, and end this long after the last expiry. */
const putMarginMs = 200;
const timeoutMs = 120_000;

/** Lets many keys expire at one time, and measures the duration and the delay of other writes. */
export function createExpiryGroup(row: ExpiryRow, bench: BenchOptions): Group {
  // etcd has no TTL per key, so the default baseline is a release of ours.
  const startBaseline = (servers: number) =>
    startBuild(previousRelease, { release: previousRelease, servers });
  const options =
    bench.baselineName === 'etcd'
      ? { ...bench, startBaseline, baselineName: previousRelease }
      : bench;
  return createFilledGroup({ name: row.name, main: 'expiry' }, options, async ({ build }) => {
    assert.ok(build);
    const deadline = await fillExpiringKeys(build.cluster, row, scaleCount(row.count, bench));
    return measureExpiry(build.cluster, deadline);
  });
}

/** Writes keys that all expire at the same time, and returns that time. */
async function fillExpiringKeys(
  cluster: TestCluster,
  { sharesLease, isScattered }: ExpiryRow,
  count: number,
): Promise<number> {
  const fill = (getExpiry: () => Parameters<typeof putKeys>[2]): Promise<void> =>
    fillInBatches(count, concurrency, indexes =>
      putKeys(cluster, isScattered ? scatter(indexes, count) : indexes.map(keyName), getExpiry()),
    );
  // The first pass shows how far away the common deadline has to be.
  const startedAt = performance.now();
  await fill(() => ({ ttl: longTtlSeconds }));
  const now = performance.now();
  const deadline = now + rewriteTimeFactor * (now - startedAt) + rewriteMarginMs;
  const remainingMs = (): number => Math.max(1, Math.round(deadline - performance.now()));
  if (sharesLease) {
    const lease = await grantLease(cluster, remainingMs());
    await fill(() => ({ lease }));
  } else await fill(() => ({ ttl: remainingMs() / 1000 }));
  return Math.max(deadline, performance.now());
}

/** Returns key names in scattered order. */
const scatter = (indexes: readonly number[], count: number): readonly string[] =>
  indexes.map(index => keyName((index * 7919) % count));

async function grantLease(cluster: TestCluster, ttlMs: number): Promise<number> {
  const then = [{ op: 'grant', ttlMs }];
  const { body } = await cluster.put({ then }, deadlineHeaders, '/v1/txn');
  const [{ lease }] = body['results'] as [{ readonly lease: number }];
  return lease;
}

/** Sends puts from shortly before the deadline until no lease is left. */
async function measureExpiry(cluster: TestCluster, deadline: number): Promise<Metrics> {
  await wait(Math.max(0, deadline - putMarginMs - performance.now()));
  const servers = cluster.ids.map(id => cluster.process(id));
  const cpuBeforeUs = readCpuTimeUs(servers);
  const puts: Promise<number>[] = [];
  const putTimer = setInterval(() => puts.push(timePutUs(cluster)), putIntervalMs);
  let seconds: number;
  try {
    await until('all keys to expire', () => hasNoLeases(cluster), timeoutMs);
    seconds = (performance.now() - deadline) / 1000;
    // The next writes compact the history, which is part of the cost.
    await wait(putMarginMs);
  } finally {
    clearInterval(putTimer);
  }
  const latenciesUs = Float64Array.from(await Promise.all(puts)).filter(Number.isFinite);
  const refused = puts.length - latenciesUs.length;
  const expiryCpu = (readCpuTimeUs(servers) - cpuBeforeUs) / servers.length / 1e6;
  return { expiry: seconds, expiryCpu, refused, ...summarizeLatencies(latenciesUs.sort()) };
}

async function hasNoLeases(cluster: TestCluster): Promise<boolean> {
  const { body } = await cluster.get<{ readonly count?: number }>('/v1/leases?limit=1');
  return body.count === 0;
}

/** Returns the latency of one put in microseconds, or NaN if it failed. */
async function timePutUs(cluster: TestCluster): Promise<number> {
  const startedAt = performance.now();
  const response = await cluster
    .send('PUT', '/v1/kv/probe', value, deadlineHeaders)
    .catch(() => undefined);
  const isStored = response !== undefined && response.status < 300;
  return isStored ? 1000 * (performance.now() - startedAt) : Number.NaN;
}
