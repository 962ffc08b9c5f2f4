import assert from 'node:assert/strict';
import type { JournalLimits } from '../../../src/common/journal-limits.ts';
import { isHole } from '../../../src/formats/journal-batch.ts';
import {
  firstRetainedSeq,
  getJournalState,
  readBatches,
} from '../../../src/host/journal/journal-reader.ts';
import { type Command, encodeCommand } from '../../../src/machines/runtime/command.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { singleOperation } from '../../../src/machines/runtime/transaction.ts';
import { SimulatedDiskSpace } from '../../../src/simulation/cluster/disk-space.ts';
import type { SimulatedServer } from '../../../src/simulation/cluster/server.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import type { Case } from '../../fixtures/cases.ts';
import { deleteKey, putKey } from '../../fixtures/commands.ts';
import { createNoise } from '../../fixtures/log-lines.ts';
import { SimulatedCluster } from '../scale/simulated-cluster.ts';

const dayMs = 86_400_000;
/** The small disk has room for this many large entries. */
const capacityEntries = 80;
const largeData = Buffer.from(JSON.stringify([{ text: createNoise(100_000) }]));
const getProcess = ({ process }: SimulatedServer) => process ?? assert.fail();

/** Three voters, of which one follower has a small disk. The simulator fails if it overfills. */
async function start({
  seed = 1,
  maxAgeMs,
  maxBytes,
}: Partial<JournalLimits & { seed: number }> = {}) {
  const cluster = await SimulatedCluster.start(
    { voters: 3, compactionKeeps: 0, seed },
    prepared => {
      for (const server of prepared.servers) server.journalLimits = { maxBytes, maxAgeMs };
    },
  );
  // No clock may step back: the leader would date its entries by its peers' earlier reports.
  const readClock = (server: SimulatedServer): number => getProcess(server).host.host.wallNow();
  const latestMs = Math.max(...cluster.servers.map(readClock));
  for (const server of cluster.servers) server.setWallClock(latestMs - readClock(server));
  const getLeader = () => cluster.get(cluster.leader.identity.id);
  const [small = assert.fail(), other = assert.fail()] = cluster.servers.filter(
    ({ isLeader }) => !isLeader,
  );
  async function run(durationMs: number, isDone = (): boolean => false): Promise<boolean> {
    const endMs = cluster.nowMs + durationMs;
    while (cluster.nowMs < endMs && !isDone()) {
      cluster.env.flushPromises();
      await cluster.run(20, isDone);
    }
    return isDone();
  }
  /** Returns the index of the command, or 0 if it has not committed after five seconds. */
  async function propose(command: Command): Promise<number> {
    let index = 0;
    const leader = getLeader();
    getProcess(leader).host.requests.propose([encodeCommand(command)], result => {
      index = result.type === 'appended' ? result.position.index : assert.fail(result.type);
    });
    return (await run(5000, () => index > 0 && leader.appliedIndex >= index)) ? index : 0;
  }
  small.crash(true);
  small.diskSpace = new SimulatedDiskSpace(capacityEntries * largeData.length);
  small.start();
  await run(3000);
  const session = await propose({ type: 'openSession', nonce: 'writer' });
  let sequence = 0;
  async function write(operation: Operation): Promise<boolean> {
    sequence += 1;
    const items = [{ sequence, idempotency: undefined, transaction: singleOperation(operation) }];
    return (await propose({ type: 'transact', session, ackedBelow: sequence, items })) > 0;
  }
  let lastSeq = 0;
  const orders: number[] = [];
  async function append(stream: string, data: Uint8Array): Promise<void> {
    lastSeq += 1;
    assert(
      await write({
        op: 'journal.appendToStream',
        after: undefined,
        history: undefined,
        batchId: `${lastSeq}`,
        count: 1,
        data,
        stream,
      }),
    );
  }
  /** Returns the numbers of a stream's entries that the small server can read. */
  async function list(stream: string): Promise<number[]> {
    const { sources } = getProcess(small);
    const seqs: number[] = [];
    let isDone = false;
    const reading = (async () => {
      for await (const batch of readBatches(sources, firstRetainedSeq(sources)))
        if (!isHole(batch) && batch.stream === stream) seqs.push(batch.firstSeq);
    })().finally(() => {
      isDone = true;
    });
    await Promise.all([reading, run(5000, () => isDone)]);
    return seqs;
  }
  const isBlocked = (): boolean =>
    getProcess(small)
      .host.conditions.list()
      .some(({ code }) => code === 'diskTooSmall');
  return {
    ...{ cluster, small, other, getLeader, run, write, list, isBlocked },
    /** Appends large entries, and a small order after every tenth. */
    async fill(stream: string, count: number): Promise<void> {
      for (let done = 1; done <= count; done += 1) {
        await append(stream, largeData);
        await run(50);
        if (done % 10 !== 0) continue;
        await append('orders', Buffer.from('[{}]'));
        orders.push(lastSeq);
      }
    },
    trimStream: (name: string) =>
      write({ op: 'journal.trimStreams', name, isPrefix: false, before: lastSeq + 1 }),
    trimAll() {
      orders.length = 0;
      return write({ op: 'journal.trim', before: lastSeq + 1 });
    },
    async expireAll(): Promise<void> {
      orders.length = 0;
      for (const server of cluster.servers) server.setWallClock(2 * dayMs);
      await run(8000);
    },
    async assertBlocked(): Promise<void> {
      await run(8000);
      assert(isBlocked(), 'the member reports that its disk is too small');
    },
    async assertCatchesUp(): Promise<void> {
      assert(await run(30_000, () => cluster.isConverged), 'the member catches up');
      assert.deepEqual(await list('orders'), orders);
      assert(!isBlocked());
    },
  };
}

type Fixture = Awaited<ReturnType<typeof start>>;

/** The peers purge at most once a minute, so their logs outlast the trims that follow this one. */
async function postponePurges({ fill, trimStream, run }: Fixture): Promise<void> {
  await fill('first', 1);
  await trimStream('first');
  await run(3000);
}

const removals = {
  'a trim of streams': (fixture: Fixture) => fixture.trimStream('logs'),
  'a rule with a size': async ({ write, run }: Fixture) => {
    assert(
      await write({ op: 'journal.setSizedRule', prefix: 'logs', maxAgeMs: dayMs, maxBytes: 1 }),
    );
    await run(8000);
  },
  'a trim of the journal': (fixture: Fixture) => fixture.trimAll(),
  'an age limit': (fixture: Fixture) => fixture.expireAll(),
};

export const smallDiskCases: readonly Case[] = [
  ...Object.entries(removals).flatMap(([name, remove]) => {
    const options = { maxAgeMs: name === 'an age limit' ? dayMs : undefined };
    return [
      {
        title: `a follower whose disk has filled up catches up after ${name}`,
        async run() {
          const fixture = await start(options);
          await fixture.fill('logs', 2 * capacityEntries);
          await fixture.assertBlocked();
          await remove(fixture);
          await fixture.fill('kept', 10);
          await fixture.assertCatchesUp();
        },
      },
      {
        title: `a member that was down during ${name} makes room for a snapshot's journal`,
        async run() {
          const fixture = await start(options);
          await fixture.fill('logs', 0.7 * capacityEntries);
          await fixture.run(5000);
          fixture.small.crash(false);
          await fixture.fill('logs', 10);
          await remove(fixture);
          await fixture.fill('kept', 0.6 * capacityEntries);
          for (const { process } of fixture.cluster.servers)
            void process?.host.retention.purgeAll();
          await fixture.run(5000);
          fixture.small.start();
          await fixture.assertCatchesUp();
          assert.equal((await fixture.list('kept')).length, 0.6 * capacityEntries);
        },
      },
    ];
  }),
  {
    title: 'a member pulls trimmed entries of an earlier term that are several times its disk',
    async run() {
      const fixture = await start();
      const { cluster, small, other, getLeader } = fixture;
      await postponePurges(fixture);
      small.crash(true);
      await fixture.fill('logs', 3 * capacityEntries);
      await fixture.trimStream('logs');
      const { term } = cluster.leader;
      const { id } = getLeader();
      cluster.cut(id, other.id);
      await fixture.run(3000);
      cluster.heal(id, other.id);
      assert(await fixture.run(10_000, () => (cluster.leader?.commit.term ?? 0) > term));
      small.start();
      await fixture.assertCatchesUp();
      assert.equal(cluster.env.coverage.count('snapshotInstalled'), 0);
    },
  },
  {
    title: 'a follower whose disk has filled up with keys catches up after their deletion',
    async run() {
      const fixture = await start();
      const keys = Array.from({ length: capacityEntries }, (_, at) => `key ${at}`);
      for (const key of keys) {
        assert(await fixture.write(putKey(key, 'x'.repeat(largeData.length))));
        await fixture.run(200);
      }
      await fixture.assertBlocked();
      for (const key of keys) assert(await fixture.write(deleteKey(key)));
      // The history of the keys still holds their values.
      for (let count = 0; count < 300; count += 1) await fixture.write(putKey('small', `${count}`));
      await fixture.run(60_000);
      await fixture.assertCatchesUp();
    },
  },
  {
    title: 'a member without room deletes nothing that is retained, or that a backup is reading',
    async run() {
      const fixture = await start();
      await postponePurges(fixture);
      await fixture.fill('logs', 2 * capacityEntries);
      // Otherwise a snapshot from after the trim would fit beside the entries that the backup holds.
      await fixture.fill('kept', capacityEntries / 2);
      await fixture.assertBlocked();
      const stored = await fixture.list('logs');
      assert(stored.length > capacityEntries / 2);
      const release = getProcess(fixture.small).archive.hold(1);
      await fixture.trimStream('logs');
      await fixture.assertBlocked();
      assert.deepEqual(await fixture.list('logs'), stored);
      release();
      await fixture.assertCatchesUp();
    },
  },
  {
    title: 'a member without room and without limits keeps the entries that its peers let expire',
    async run() {
      const fixture = await start({ maxAgeMs: dayMs });
      const { small, cluster } = fixture;
      small.crash(true);
      small.journalLimits = { maxBytes: undefined, maxAgeMs: undefined };
      small.start();
      for (const server of cluster.servers)
        if (server !== small) getProcess(server).archive.hold(1);
      await postponePurges(fixture);
      await fixture.fill('logs', 2 * capacityEntries);
      await fixture.assertBlocked();
      const stored = await fixture.list('logs');
      await fixture.expireAll();
      assert.deepEqual(await fixture.list('logs'), stored);
    },
  },
  {
    title: 'a full follower that a commit needs takes a short backlog and the new entries',
    async run() {
      const { fill, small, other, run, write, trimAll, cluster } = await start();
      await fill('logs', 10);
      small.crash(true);
      small.diskSpace = new SimulatedDiskSpace(capacityEntries * largeData.length, {
        isFull: true,
      });
      small.start();
      await run(3000);
      assert(await write({ op: 'journal.trim', before: 1 }));
      await run(3000);
      assert(!cluster.isConverged, 'it keeps its reserve while the others can commit');
      other.crash(true);
      await run(8000);
      assert(await trimAll());
      assert.equal(cluster.env.coverage.count('snapshotInstalled'), 0);
    },
  },
  {
    title: 'a full follower that a commit needs does not fill its disk with a long backlog',
    async run() {
      const fixture = await start();
      await fixture.fill('logs', 2 * capacityEntries);
      fixture.other.crash(true);
      await fixture.run(8000);
      fixture.other.start();
      await fixture.assertBlocked();
      await fixture.trimStream('logs');
      await fixture.assertCatchesUp();
    },
  },
  {
    title: 'a size limit lets a full follower catch up although the entries are only in the log',
    async run() {
      const fixture = await start({ maxBytes: 10 * largeData.length });
      const { cluster, fill, run, getLeader } = fixture;
      await fill('logs', 2 * capacityEntries);
      assert(await run(30_000, () => cluster.isConverged), 'the member catches up');
      assert(getJournalState(getProcess(getLeader()).sources.state).expiredBefore > 1);
    },
  },
  {
    title: 'a size limit lets a member catch up although the newest archive file exceeds its disk',
    async run() {
      const { cluster, small, fill, run } = await start({ maxBytes: 10 * largeData.length });
      // The peers must not know of the small disk before they have archived the entries.
      const { diskSpace } = small;
      small.crash(true);
      small.diskSpace = undefined;
      small.start();
      await run(3000);
      small.crash(true);
      await fill('logs', 1.5 * capacityEntries);
      for (const { process } of cluster.servers) void process?.host.retention.purgeAll();
      await run(5000);
      small.diskSpace = diskSpace;
      small.start();
      assert(await run(30_000, () => cluster.isConverged), 'the member catches up');
    },
  },
  {
    title: 'a leader names no uncommitted position to a member that asks for its trims',
    async run() {
      const { cluster, small, other, getLeader, trimAll } = await start();
      const leader = getLeader();
      const { commit } = cluster.leader;
      for (const server of [small, other]) server.crash(true);
      assert(!(await trimAll()));
      const { lastIndex } = getProcess(leader).replica.log;
      assert(lastIndex > commit.index);
      assert.deepEqual((await leader.peerData?.captureTrims(lastIndex))?.committed, commit);
    },
  },
  ...[1, 2, 3].map(seed => ({
    title: `a small disk keeps all orders through bursts, trims and power losses (seed ${seed})`,
    async run() {
      const fixture = await start({ seed });
      const random = new Random(seed);
      for (let round = 0; round < 8; round += 1) {
        await fixture.fill('logs', random.below(capacityEntries));
        if (random.chance(0.5)) await fixture.trimStream('logs');
        await fixture.run(random.below(2000));
        if (fixture.small.process === undefined) fixture.small.start();
        else fixture.small.crash(false);
      }
      await fixture.trimStream('logs');
      await fixture.assertCatchesUp();
    },
  })),
];
