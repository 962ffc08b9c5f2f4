import test from 'ava';
import { optionsForSeed } from '../../src/simulation/options-for-seed.ts';
import { runSeed } from '../../src/simulation/run-seed.ts';
import { runSeeds, seedRange } from '../../src/simulation/run-seeds.ts';
import { createTotals } from '../../src/simulation/totals.ts';

const seedCount = 2000;
const serviceSeedCount = 60;

/**
 * Returns the first seeds with the services workload, which is slow and only used above seed 2000.
 */
function seedsWithServices(): readonly number[] {
  const seeds: number[] = [];
  for (let seed = seedCount + 1; seeds.length < serviceSeedCount; seed += 1) {
    if (optionsForSeed(seed).workload.hasServices) seeds.push(seed);
  }
  return seeds;
}

/** Seeds that exposed a bug in the protocol or in the simulator. */
const regressionSeeds = [
  1212, // With message reordering, the replication stream was reopened for every message.
  1245, // Same bug as seed 1212, after a restart.
  1718, // A bootstrap server that returned with a new disk was rejected.
  1794, // A server wiped during bootstrap was counted as permanently lost.
  1837, // On slow links, finding the common log prefix exceeded the sync source timeout.
  3486, // A lost disk was counted towards the majority.
  10_361, // Messages from a replication stream with gaps congested the next stream.
  727, // The operator wiped one server while removing another.
  2060, // Same bug as seed 727.
  40_631, // Same bug as seed 727, with a queued removal.
  62_460, // Votes relayed over slow links always arrived after the election timeout.
  3_007_040, // A removed server that was restarted never finished leaving.
  63_424, // The linearizability checker reached its step limit too early.
  157, // A hundred overlapping reads exhausted the linearizability checker.
  3, // A negative monotonic clock value failed the bounds check.
  67, // A response was checked as of its arrival instead of when it was sent.
  1_006_063, // The I13 check wrongly flagged a late winner of an old term.
  35_470, // The liveness timeout did not allow for the write backlog on slow links.
  25_107, // A client that kept opening sessions starved the other clients.
  41_684, // A server stopped as soon as it saw a configuration that excluded it.
  835, // A retried claim returned jobs that were being reassigned to another worker.
  972, // Same bug as seed 835.
  2347, // A new member with an older version was assumed to support the feature level.
  2236, // A member with an older version joined while a newer command was in flight.
  2955, // A follower kept switching sync sources before any could respond.
  6691, // Like seed 2955, with a diverged log and round trips longer than a heartbeat.
  3288, // Pre-vote livelocked when four of seven servers were connected in a chain.
  1064, // Slow workers kept losing their leases, so a job missed the liveness deadline.
  9205, // A settle request was retried during the check that idle workers write nothing.
  1400, // An entry appended after a stall within one callback was dated before the stall.
  10_130, // A leader replaying its log raised the feature level as if the cluster were new.
  19_769, // A second log truncation made a server forget the first one and assume log loss.
  20_706, // The leader released a delivered job because the worker's ack was lost.
  510_934, // Commands above the cluster's feature level bypassed admission control.
  9893, // A watcher kept connecting to removed servers and missed the liveness deadline.
  8513, // Services were expected to converge with a `fenceMs` too short for the network.
  793, // A source that had crashed before archiving could not send its snapshot.
  2491, // Two former users of a volume kept restarting, so that its move never began.
  833_803_847, // The checker took a child's failure for the end of its running parent's claim.
  969_484_234, // The I14 check took a removed server, whose name was added again, for a member.
];

/** Coverage counters that must each reach 10, to show that the seeds exercise these situations. */
const requiredCoverage = [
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
  'historical read',
  'historical read rejected: forgotten',
  'stalled during a read',
  'read in the middle of an entry',
  'query in the middle of an entry',
  'crash in the middle of an entry',
  'fault: sleep',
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

test.serial('safety and liveness hold for 2,000 simulation seeds with injected faults', async t => {
  // The timeout is long because this test shares the CPU with the end-to-end tests.
  t.timeout(7_200_000);
  const totals = createTotals();
  const startedAt = performance.now();
  const failureReports: string[] = [];
  await runSeeds(
    [...seedRange({ from: 1, count: seedCount }), ...seedsWithServices()],
    (seed, outcome) => {
      if (outcome.type === 'passed') totals.add(outcome.report);
      else failureReports.push(`${outcome.violation}; replay: npm run simulate -- --seed ${seed}`);
      return true;
    },
  );
  t.deepEqual(failureReports, []);
  t.is(totals.seeds, seedCount + serviceSeedCount);
  const seconds = (performance.now() - startedAt) / 1000;
  t.log(
    `${totals.seeds} seeds, ${totals.events} events (${Math.round(totals.events / seconds)}/s), ` +
      `${totals.committed} entries committed, ${totals.acked} batches acknowledged, ` +
      `${totals.keyOperations} key operations checked, ` +
      `${totals.sent} messages sent, ${totals.lost} lost`,
  );
  for (const [name, count] of totals.coverage.sorted()) t.log(`${count} ${name}`);
  t.true(totals.events >= 10_000_000, `${totals.events} events`);
  for (const name of requiredCoverage)
    t.true(totals.coverage.count(name) >= 10, `coverage counter "${name}" is below 10`);
});

for (const seed of regressionSeeds) {
  test.serial(
    `the cluster simulation violates no invariant with seed ${seed}, which once exposed a bug`,
    async t => {
      t.is((await runSeed(seed)).type, 'passed');
    },
  );
}
