import { setTimeout as wait } from 'node:timers/promises';
import { until } from '../fixtures/until.ts';
import {
  agreedLeader,
  countWritesBySecond,
  findLeaderChanges,
  findWriteGaps,
  type PartitionMetrics,
  type PartitionWindow,
  recoveredSince,
} from './metrics.ts';
import { type Link, setBlockedLinks } from './network.ts';
import { Observation, warmUpWrites } from './observation.ts';
import { parseLinks, type Scenario } from './scenarios.ts';
import type { System } from './systems.ts';

const startMaxMs = 180_000;
const flapIntervalMs = 2000;
/**
 * How long links are blocked to make a server's log fall behind. Shorter than an election timeout.
 */
const lagMs = 700;
/** A cluster counts as stable after being healthy for this long. */
const stableMs = 3000;
const recoveryMaxMs = 60_000;

/** Partitions new clusters under write load at the same time, and returns the metrics of each. */
export async function runScenario(
  systems: readonly System[],
  scenario: Scenario,
  lengthMs: number,
): Promise<PartitionMetrics[]> {
  const observations = systems.map(system => new Observation(system));
  const clusters = await until(
    'agreed leaders and steady writes',
    () => {
      const steady = observations.flatMap(observation => {
        const leader = findSteadyLeader(observation);
        return leader === undefined ? [] : [{ observation, leader }];
      });
      return steady.length === systems.length && steady;
    },
    startMaxMs,
  );
  const locks = await Promise.all(
    systems.map(({ ids, holdLock }) =>
      Promise.all(ids.map(async (_, client) => await holdLock?.(client))),
    ),
  );
  return Promise.all(
    clusters.map(({ observation, leader }, at) =>
      measure(observation, { leader, locks: locks[at] ?? [] }, scenario, lengthMs),
    ),
  );
}

/** Returns the leader once startup delays can no longer be mistaken for the effect of a partition. */
function findSteadyLeader({
  system,
  samples,
  acknowledgedAtMs,
  acknowledgedByClient,
}: Observation): string | undefined {
  const now = performance.now();
  const recent = { partitionedAtMs: now - stableMs, healedAtMs: now };
  const isSteady =
    (acknowledgedAtMs[warmUpWrites] ?? now) < recent.partitionedAtMs &&
    acknowledgedByClient.every(times => findWriteGaps(times, recent).length === 0);
  return isSteady ? agreedLeader(samples.at(-1)?.statuses ?? [], system.ids.length) : undefined;
}

async function measure(
  { system, samples, acknowledgedAtMs, acknowledgedByClient }: Observation,
  { leader, locks }: { leader: string; locks: readonly (AbortSignal | undefined)[] },
  scenario: Scenario,
  lengthMs: number,
): Promise<PartitionMetrics> {
  const count = system.ids.length;
  const servers = [leader, ...system.ids.filter(id => id !== leader)];
  const times = await applyPartition(servers, scenario, lengthMs);
  const hasRecovered = (): boolean => {
    const sinceMs = recoveredSince(samples, count, times.healedAtMs);
    return sinceMs !== undefined && performance.now() > sinceMs + stableMs;
  };
  await until('the cluster to recover', hasRecovered, recoveryMaxMs).catch(() => undefined);
  const sinceMs = recoveredSince(samples, count, times.healedAtMs);
  return {
    gaps: findWriteGaps(acknowledgedAtMs, times),
    clients: servers.map(id => {
      const client = system.ids.indexOf(id);
      const gaps = findWriteGaps(acknowledgedByClient[client] ?? [], times);
      return {
        gapMs: Math.max(0, ...gaps.map(gap => gap.lengthMs)),
        hasLostLock: locks[client]?.aborted === true,
      };
    }),
    writesBySecond: countWritesBySecond(acknowledgedAtMs, times),
    ...findLeaderChanges(samples, times),
    recoveryMs: sinceMs === undefined ? undefined : sinceMs - times.healedAtMs,
  };
}

/**
 * Blocks the scenario's links for `lengthMs` and then restores them. `servers[0]` is the leader.
 */
async function applyPartition(
  servers: readonly string[],
  scenario: Scenario,
  lengthMs: number,
): Promise<PartitionWindow> {
  let blocked: readonly Link[] = [];
  const change = async (text: string): Promise<void> => {
    const links = parseLinks(text, servers);
    await setBlockedLinks(scenario.packets ?? 'every', blocked, links);
    blocked = links;
  };
  if (scenario.before !== undefined) {
    await change(scenario.before);
    await wait(lagMs);
  }
  const cutAtMs = performance.now();
  for (let phase = 0; performance.now() < cutAtMs + lengthMs; phase += 1) {
    await change(scenario.blocked[phase % scenario.blocked.length] ?? '');
    const remainingMs = Math.max(0, cutAtMs + lengthMs - performance.now());
    await wait(scenario.blocked.length > 1 ? Math.min(flapIntervalMs, remainingMs) : remainingMs);
  }
  await change('');
  return { partitionedAtMs: cutAtMs, healedAtMs: performance.now() };
}
