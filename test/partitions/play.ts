import { setTimeout as wait } from 'node:timers/promises';
import { until } from '../fixtures/until.ts';
import { type Cut, linksOf } from './cuts.ts';
import { type Figures, gapsOf, leaderOf, reignsOf, type Times, wholeSince } from './figures.ts';
import { type Link, lose } from './laboratory.ts';
import { Observation } from './observation.ts';
import type { System } from './systems.ts';

const startMaxMs = 180_000;
const turnMs = 2000;
/** Less than an election timeout. */
const beforeMs = 700;
/** A cluster counts as stable after being healthy for this long. */
const calmMs = 3000;
const recoveryMaxMs = 60_000;

/** Partitions a freshly started cluster under write load, heals it, and returns the metrics. */
export async function play(system: System, cut: Cut, lengthMs: number): Promise<Figures> {
  const count = system.ids.length;
  const { looks, acknowledgedAtMs } = new Observation(system);
  // Wait for steady writes first, so that startup delays are not attributed to the partition.
  const leader = await until(
    'an agreed leader and steady writes',
    () => {
      const now = performance.now();
      const calm = { cutAtMs: now - calmMs, mendedAtMs: now };
      const isCalm = gapsOf(acknowledgedAtMs, calm).length === 0;
      return isCalm && leaderOf(looks.at(-1)?.words ?? [], count);
    },
    startMaxMs,
  );

  const times = await loseLinks([leader, ...system.ids.filter(id => id !== leader)], cut, lengthMs);
  const isWhole = (): boolean => {
    const sinceMs = wholeSince(looks, count, times.mendedAtMs);
    return sinceMs !== undefined && performance.now() > sinceMs + calmMs;
  };
  await until('the cluster to recover', isWhole, recoveryMaxMs).catch(() => undefined);
  const sinceMs = wholeSince(looks, count, times.mendedAtMs);
  return {
    gaps: gapsOf(acknowledgedAtMs, times),
    ...reignsOf(looks, times),
    recoveryMs: sinceMs === undefined ? undefined : sinceMs - times.mendedAtMs,
  };
}

/**
 * Blocks the scenario's links for `lengthMs` and then restores them. `servers[0]` is the leader.
 */
async function loseLinks(servers: readonly string[], cut: Cut, lengthMs: number): Promise<Times> {
  let lost: readonly Link[] = [];
  const change = async (text: string): Promise<void> => {
    const links = linksOf(text, servers);
    await lose(cut.packets ?? 'every', lost, links);
    lost = links;
  };
  if (cut.before !== undefined) {
    await change(cut.before);
    await wait(beforeMs);
  }
  const cutAtMs = performance.now();
  for (let turn = 0; performance.now() < cutAtMs + lengthMs; turn += 1) {
    await change(cut.lost[turn % cut.lost.length] ?? '');
    const leftMs = cutAtMs + lengthMs - performance.now();
    await wait(cut.lost.length > 1 ? Math.min(turnMs, leftMs) : leftMs);
  }
  await change('');
  return { cutAtMs, mendedAtMs: performance.now() };
}
