import { optionsForSeed } from '../../src/simulation/options-for-seed.ts';
import { runSeeds, seedRange } from '../../src/simulation/run-seeds.ts';
import type { WorldReport } from '../../src/simulation/world.ts';
import { chunk } from '../fixtures/chunk.ts';

/** The seeds that the gate runs. `choose-gate-seeds.ts` writes this file. */
export const gateSeedsPath = 'test/simulation/gate-seeds.txt';

/** Returns the first seeds with the services workload, which is slow. */
export function listServiceSeeds(count: number): readonly number[] {
  const seeds: number[] = [];
  for (let seed = 1; seeds.length < count; seed += 1) {
    if (optionsForSeed(seed).workload.hasServices) seeds.push(seed);
  }
  return seeds;
}

/** Returns the seeds that every full run repeats, in groups that take a few minutes each. */
export const groupFixedSeeds = (): readonly (readonly number[])[] => [
  ...chunk(seedRange({ from: 1, count: 600 }), 100),
  ...chunk(listServiceSeeds(60), 20),
];

/** Runs the seeds, and returns a description of each failure. */
export async function findFailures(
  seeds: readonly number[],
  onPassed: (report: WorldReport, seed: number) => void,
): Promise<string[]> {
  const failures: string[] = [];
  await runSeeds(seeds, (seed, outcome) => {
    if (outcome.type === 'passed') onPassed(outcome.report, seed);
    else failures.push(`${outcome.violation}; replay: npm run simulate -- --seed ${seed}`);
    return true;
  });
  return failures;
}

/** The coverage counters of the situations that the fixed seeds must exercise. */
export const requiredCoverage = [
  'bounded read',
  'local read',
  'watch event delivered',
  'pipelined request acknowledged',
  'retried write deduplicated',
  'requests batched in one entry',
  'transaction across machines done',
  'transaction across machines aborted',
  'write refused at the quota',
  'store write',
  'store range read',
  'store historical read',
  'lease TTL read',
  'lease kept alive',
  'keep-alive of an expired lease',
  'job delivered to a worker',
  'claim response lost',
  'claim sent ahead of a settle',
  'claim sent with a settle',
  'worker dies',
  'worker sleeps',
  'settle request stale',
  'all jobs finished',
  'BullMQ job fetched',
  'BullMQ move accepted',
  'BullMQ move refused',
  'query bullmq.range',
  'services converged',
  'volume copied',
  'instance started on its data',
  'agent crashed',
  'agent paused',
  'instances overlap during a replacement',
  'idle workers wrote no entries',
  'query jobs.get',
  'feature level raised',
  'machineActivated',
  'machineWaiting',
  'stale effects',
  'query custom.read',
  'query keys.range',
  'query keys.lock',
  'query leases.list',
  'query leases.get',
  'query journal.batch',
  'idempotency key conflict',
  'idempotent write replayed',
  'late SDK write refused',
  'journal entries read',
  'append group out of order',
  'trimmed stream skipped',
  'numbers compared',
  'historical read',
  'historical read rejected: forgotten',
  'stalled during a read',
  'read in the middle of an entry',
  'query in the middle of an entry',
  'crash in the middle of an entry',
  'fault: sleep',
  'fault: slowServers',
  'fault: setClock',
  'truncated',
  'logRecovered',
  'disk rollback detected',
  'a snapshot was lost',
  'divergence planted on a leader',
  'divergence planted on a follower',
  'divergence planted in a snapshot',
  'steppedDown: diverged',
  'repairFinished',
  'idempotency table full',
  'a message reached another cluster',
  'foreignCluster',
  'crashed between effects',
  'unsynced writes lost',
  'linearizable read',
  'lease read',
  'snapshot saved',
  'log compacted',
  'snapshotInstalled',
  'source snapshot changed during transfer',
  'snapshot not fetched',
  'learnerAdded',
  'voterAdded',
  'nonVoterAdded',
  'voterDemoted',
  'memberGone',
  'notNamed',
  'removed',
  'disk wiped by the operator',
  'membersAccepted',
  'transferred',
  'refused: noTransfer',
  'refused: unsafeChange',
  'refused: deposed',
  'waitingToBeAdded',
  'waitingForOldLease',
  'steppedDown: transferred',
  'transferAbandoned',
  'sourceChosen: leaderUnreachable',
  'sourceDropped: cycle',
  'steppedDown: noQuorum',
  'steppedDown: newerTerm',
  'electionLost: anotherLeader',
  'voteDenied',
  'diskStalled',
  'a connection was refused',
  'foreignDirectory',
  'readEntries',
  'refused: overloaded',
  'liveness with servers lost',
  'liveness over a sparse network',
];
