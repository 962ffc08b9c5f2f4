import test from 'ava';
import { optionsFor } from '../../src/simulation/options-for-seed.ts';
import { runSeed } from '../../src/simulation/run-seed.ts';
import { runSeeds, seedsFrom } from '../../src/simulation/run-seeds.ts';
import { createTotals } from '../../src/simulation/totals.ts';

const seedCount = 2000;
const serviceSeedCount = 60;

/** Services take long, and run in seeds of their own, behind the others. */
function seedsWithServices(): readonly number[] {
  const seeds: number[] = [];
  for (let seed = seedCount + 1; seeds.length < serviceSeedCount; seed += 1) {
    if (optionsFor(seed).workload.hasServices) seeds.push(seed);
  }
  return seeds;
}

/** Seeds that once failed; each has shown a bug of the protocol, or of the simulator itself. */
const onceFailed = [
  1212, // a stream over a network that overtakes was opened anew for every message
  1245, // as above, after a restart
  1718, // a founder that came back with another disk was not believed
  1794, // a founder that lost its disk before the others had joined counted as lost for good
  1837, // over slow links, the search for the common entry took longer than a source may stall
  3486, // the disk that was lost was counted
  10_361, // gaps in a stream filled the way of the next stream
  727, // the operator threw a disk away, and had another server removed at the same moment
  2060, // as above
  40_631, // as above, with a removal that waited
  62_460, // votes over a chain of slow links took longer than any candidate waited for them
  3_007_040, // one that had left and was started again asked for ever whether it is needed
  63_424, // the judge of the keys gave up too early
  157, // a hundred reads ended together, and the judge of the keys gave up
  3, // a monotonic clock below nothing was refused as implausible
  67, // an answer was judged when it arrived, not when it was given
  1_006_063, // a late winner of an old term was blamed for a server that had left since (I13)
  35_470, // what clients had heaped up over slow links took longer to work off than the judge waited
  25_107, // a client asked for a session again and again, and nobody else was served any more
  41_684, // a server left as soon as it heard of a configuration without it
  835, // whoever asked again for jobs was told of some that the next worker was about to get
  972, // as above
  2347, // a newcomer with an older program was taken to know what the founders knew
  2236, // a newer command was on its way while a newcomer with an older program was let in
  2955, // a follower went round among its sources, and waited for none of them long enough
  6691, // as above: its log had diverged, and every round trip was longer than a heartbeat
  3288, // four of seven, linked as a chain and all needed, took their support from each other for ever
  1064, // patient workers used up their leases, and a job came to rest too late
  9205, // a worker's last word, whose answers were lost, was repeated while silence was demanded
  10_130, // a leader that replayed its log took the cluster for new, and outran an older member
  19_769, // a second removal made a server forget the first, and take that for a loss of its log
  20_706, // a worker's receipt was lost with its connection, and the leader took its job away
  510_934, // clients got past the door with commands that the cluster did not know yet
];

/** Situations that a run must have met, or it proves little. */
const mustHaveMet = [
  'bounded read',
  'local read',
  'change told to a watcher',
  'pipelined request acknowledged',
  'retried write found done',
  'requests that share an entry',
  'transaction across machines done',
  'transaction across machines aborted',
  'write of the store',
  'range of the store read',
  'past of the store read',
  'time to live read',
  'lease kept alive',
  'lease is over',
  'job handed to a worker',
  'jobs lost on their way',
  'worker dies',
  'worker sleeps',
  'word of a worker stale',
  'all jobs at rest',
  'all services as wanted',
  'an agent dies',
  'an agent stands still',
  'two of one replica, one for the other',
  'waiting workers cost nothing',
  'query jobs.get',
  'level raised',
  'query keys.range',
  'query keys.lock',
  'query leases.list',
  'query leases.get',
  'query journal.batch',
  'idempotency key refused to another request',
  'idempotency key of another found used',
  'objects read',
  'read of the past',
  'read of a forgotten past',
  'held up in a read',
  'fault: sleep',
  'fault: setClock',
  'truncated',
  'logRecovered',
  'an older copy was found',
  'a snapshot was lost',
  'no room for an idempotency key',
  'a message reached another cluster',
  'foreignCluster',
  'crashed between effects',
  'unsynced writes lost',
  'linearizable read',
  'lease read',
  'snapshot saved',
  'log cut',
  'snapshotInstalled',
  'the source of a snapshot changed on the way',
  'snapshot not fetched',
  'learnerAdded',
  'voterAdded',
  'memberGone',
  'notNamed',
  'removed',
  'a disk was thrown away',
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

test.serial(
  'two thousand seeds of misfortune violate nothing, and the cluster recovers from each',
  async t => {
    // It gets only the CPU that the end-to-end tests leave.
    t.timeout(2_400_000);
    const totals = createTotals();
    const startedAt = performance.now();
    const failed: string[] = [];
    await runSeeds(
      [...seedsFrom({ from: 1, count: seedCount }), ...seedsWithServices()],
      (seed, outcome) => {
        if (outcome.type === 'passed') totals.add(outcome.report);
        else failed.push(`${outcome.violation}; again with: npm run simulate -- --seed ${seed}`);
        return true;
      },
    );
    t.deepEqual(failed, []);
    t.is(totals.seeds, seedCount + serviceSeedCount);
    const seconds = (performance.now() - startedAt) / 1000;
    t.log(
      `${totals.seeds} seeds, ${totals.events} events (${Math.round(totals.events / seconds)}/s), ` +
        `${totals.committed} entries committed, ${totals.acked} batches acknowledged, ` +
        `${totals.keyOperations} reads and writes of keys judged, ` +
        `${totals.sent} messages sent, ${totals.lost} lost`,
    );
    for (const [name, count] of totals.marks.sorted()) t.log(`${count} ${name}`);
    t.true(totals.events >= 10_000_000, `${totals.events} events`);
    for (const name of mustHaveMet) t.true(totals.marks.count(name) >= 10, `${name} was not met`);
  },
);

for (const seed of onceFailed) {
  test.serial(`seed ${seed}, which once failed, passes`, async t => {
    t.is((await runSeed(seed)).type, 'passed');
  });
}
