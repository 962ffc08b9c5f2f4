import assert from 'node:assert/strict';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import type { SimulatedServer } from '../../../src/simulation/cluster/server.ts';
import { noSlowness, type Slowness } from '../../../src/simulation/cluster/slowness.ts';
import { SimulatedCluster } from '../scale/simulated-cluster.ts';

/** The bounds that docs/internals/failure-detection.md states, for the default timing. */
export const slownessBounds: Slowness = { stepMs: 100, syncMs: 5000, applyMs: 2000 };

export const placements = ['all', 'leader', 'follower'] as const;
export const faults = [
  'none',
  'leaderKilled',
  'leaderSilent',
  'followerKilled',
  'restart',
] as const;

export type SlowRun = {
  readonly voters: number;
  readonly seed: number;
  readonly slowness: Partial<Slowness>;
  readonly placement: (typeof placements)[number];
  readonly fault: (typeof faults)[number];
};

const tick = encodeCommand({ type: 'tick', idempotencyMaxBytes: undefined, operations: [] });

export const getTerm = ({ replicas }: SimulatedCluster): number =>
  Math.max(...replicas.map(({ term }) => term));

export function slowDown(servers: readonly SimulatedServer[], slowness: Partial<Slowness>): void {
  for (const server of servers) server.slowness = { ...noSlowness, ...slowness };
}

/** Keeps one write in flight at each leader, and counts those that it has applied. */
export function startWriter(
  cluster: SimulatedCluster,
  pauseMs = 200,
): { count: number; isStopped: boolean } {
  const writes = { count: 0, isStopped: false };
  const busy = new Set<unknown>();
  const write = (): void => {
    if (writes.isStopped) return;
    cluster.env.queue.push(cluster.nowMs + pauseMs, write);
    for (const { process, isLeader } of cluster.servers) {
      if (process === undefined || !isLeader || busy.has(process)) continue;
      busy.add(process);
      const { requests } = process.host;
      const finish = (isApplied: boolean): void => {
        busy.delete(process);
        writes.count += Number(isApplied);
      };
      process.runIfAlive(() =>
        requests.propose([tick], result =>
          result.type === 'appended' ? requests.appliedAt(result.position, finish) : finish(false),
        ),
      );
    }
  };
  write();
  return writes;
}

/**
 * Slows servers down for good and injects one fault. Asserts that the cluster then settles: its term
 * stays, and it commits in every period. Returns the number of elections.
 */
export async function checkSteadySlowness(run: SlowRun): Promise<number> {
  const slowness = { ...noSlowness, ...run.slowness };
  const periodMs = 2000 + 150 * slowness.stepMs + 5 * (slowness.syncMs + slowness.applyMs);
  const cluster = await SimulatedCluster.start(run);
  const firstTerm = getTerm(cluster);
  const writes = startWriter(cluster);
  const followers = cluster.servers.filter(({ isLeader }) => !isLeader);
  const leader = cluster.get(cluster.leader.identity.id);
  const slowServers = { all: cluster.servers, leader: [leader], follower: followers.slice(0, 1) };
  for (const server of slowServers[run.placement]) server.slowness = slowness;
  await cluster.run(periodMs);

  if (run.fault.startsWith('leader')) leader.crash(run.fault === 'leaderKilled');
  if (run.fault === 'followerKilled') followers.at(-1)?.crash(true);
  if (run.fault === 'restart') {
    for (const server of cluster.servers) server.crash(true);
    for (const server of cluster.servers) server.start();
  }
  const replayMs = cluster.env.checker.committedCount * slowness.applyMs;
  await cluster.run(6 * periodMs + replayMs);

  const term = getTerm(cluster);
  for (let period = 0; period < 4; period += 1) {
    const { count } = writes;
    await cluster.run(periodMs);
    assert.ok(writes.count > count, `nothing was committed: ${JSON.stringify(run)}`);
    assert.equal(getTerm(cluster), term, `the term keeps rising: ${JSON.stringify(run)}`);
  }
  return term - firstTerm;
}
