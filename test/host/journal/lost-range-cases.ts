import assert from 'node:assert/strict';
import type { TailReader } from '../../../src/common/journal-position.ts';
import { isHole } from '../../../src/formats/journal-batch.ts';
import { readItems } from '../../../src/formats/journal-json.ts';
import { isOvertakenHere } from '../../../src/host/consumers/overtaken-consumers.ts';
import type { ReadRejection } from '../../../src/host/core/rejection.ts';
import { getJournalEpoch } from '../../../src/host/journal/journal-epoch.ts';
import { type ReadRequest, startRead } from '../../../src/host/journal/journal-queries.ts';
import { getJournalState } from '../../../src/host/journal/journal-reader.ts';
import { JournalWatch } from '../../../src/host/journal/journal-watch.ts';
import { JournalPurger } from '../../../src/host/retention/journal-purger.ts';
import { JournalUsage } from '../../../src/host/retention/journal-usage.ts';
import { lostRangesMax } from '../../../src/machines/journal/declare-lost.ts';
import { countRemovals } from '../../../src/machines/journal/removals.ts';
import { formatTransaction } from '../../../src/machines/runtime/encoding/command-text.ts';
import { parseCommandLine } from '../../../src/machines/runtime/encoding/parse-command-text.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { singleOperation } from '../../../src/machines/runtime/transaction.ts';
import type { Case } from '../../fixtures/cases.ts';
import { until } from '../../fixtures/until.ts';
import { createServer, deleteStream, open, put } from '../core/stream-cases.ts';
import type { JournalFixture } from './journal-fixture.ts';

const lose = (firstSeq: number, lastSeq: number): Operation => ({
  op: 'journal.declareLost',
  firstSeq,
  lastSeq,
});

const putMany = (stream: string, count: number): Operation =>
  put(stream, { count, data: Buffer.from(JSON.stringify([...Array(count).keys()])) });

/** Returns a server with seven entries, of which 3 and 4 are lost. */
async function createDamaged(): Promise<JournalFixture> {
  const server = await createServer('old/1', 'a/1', 'a/2', undefined, 'a/1', 'new/1', 'new/1');
  assert.equal(server.run(lose(3, 4)), undefined);
  return server;
}

const readJson = (server: JournalFixture, request: Partial<ReadRequest>) =>
  startRead(server.sources, server.pages, { from: 1, limit: 100, ...request })();

/** Returns the numbers of a page, followed by `truncated`, or `forgotten` and where to continue. */
async function describeRead(server: JournalFixture, request: Partial<ReadRequest>) {
  const { loss, json, isTruncated } = await readJson(server, request);
  if (loss !== undefined) return `forgotten ${loss.oldest}`;
  return [...readItems(json).map(({ seq }) => seq), ...(isTruncated ? ['truncated'] : [])].join();
}

async function describeTail(server: JournalFixture, prefix: string, reader: TailReader) {
  const seqs: number[] = [];
  let ending: ReadRejection | undefined;
  const watcher = {
    isClosed: false,
    waitingBytes: 0,
    send: (entries: readonly { seq: number }[]) => void seqs.push(...entries.map(({ seq }) => seq)),
    end(rejection: ReadRejection): void {
      [watcher.isClosed, ending] = [true, rejection];
    },
  };
  const options = { filter: { prefix }, reader, after: 0, onFailure: assert.ifError };
  new JournalWatch(watcher, server.sources, options).advance();
  await until('a response', () => watcher.isClosed || seqs.length > 0);
  return ending?.reason ?? seqs.join();
}

const getRanges = (server: JournalFixture): string =>
  getJournalState(server.state)
    .lostRanges.map(({ firstSeq, lastSeq }) => `${firstSeq}-${lastSeq}`)
    .join();

export const lostRangeCases: readonly Case[] = [
  {
    title: 'a read fails or is truncated exactly if it may need a lost entry, also after a restart',
    async run() {
      const server = await createDamaged();
      const asOf = countRemovals(getJournalState(server.state));
      const newestFirst = { from: 99, isDescending: true };
      const rows: readonly [Partial<ReadRequest>, string][] = [
        [{}, 'forgotten 5'],
        [{ asOf }, 'forgotten 5'],
        [{ limit: 0 }, 'forgotten 5'],
        [{ limit: 2 }, '1,2'],
        [{ limit: 3 }, 'forgotten 5'],
        [{ from: 4 }, 'forgotten 5'],
        [{ from: 5 }, '5,6,7'],
        [{ allowTruncated: true }, '1,2,5,6,7,truncated'],
        [newestFirst, 'forgotten 5'],
        [{ ...newestFirst, allowTruncated: true }, '7,6,5,2,1,truncated'],
        [{ ...newestFirst, limit: 3 }, '7,6,5'],
        [{ stream: 'old/1' }, '1'],
        [{ stream: 'new/1', continuesStream: true }, '6,7'],
        [{ prefix: 'new/' }, '6,7'],
        [{ prefix: 'a/' }, 'forgotten 5'],
        [{ prefix: 'a/', allowTruncated: true }, '2,5,truncated'],
        [{ stream: 'a/1', continuesStream: true }, 'forgotten 5'],
        [{ stream: 'a/1', continuesStream: true, from: 6 }, ''],
        [{ stream: 'a/2', continuesStream: true }, 'forgotten 5'],
        [{ stream: 'a/2', ...newestFirst, limit: 1 }, 'forgotten 5'],
      ];
      for (let round = 0; round < 2; round += 1) {
        for (const [request, expected] of rows)
          assert.equal(await describeRead(server, request), expected, JSON.stringify(request));
        await server.save();
        await server.restart();
      }
    },
  },
  {
    title: 'a read without a filter fails at a lost range that no stream overlaps',
    async run() {
      const server = await createServer('a', undefined, 'b');
      server.run(lose(2, 2));
      assert.equal(await describeRead(server, {}), 'forgotten 3');
      assert.equal(await describeRead(server, { prefix: '' }), '1,3');
    },
  },
  {
    title: 'a read by time is truncated only if its period may include a lost entry',
    async run() {
      const server = await createServer();
      for (server.wallMs = 1; server.wallMs <= 5; server.wallMs += 1) server.run(put('a'));
      server.run(lose(2, 2));
      const readSince = (sinceMs: number) =>
        describeRead(server, { stream: 'a', sinceMs, allowTruncated: true });
      assert.equal(await readSince(2), '3,4,5,truncated');
      assert.equal(await readSince(4), '4,5');
    },
  },
  {
    title: 'a stream that ended before a lost range stays whole after its next append',
    async run() {
      const server = await createDamaged();
      server.run(put('old/1'), lose(3, 4));
      assert.equal(await describeRead(server, { stream: 'old/1', continuesStream: true }), '1,8');
    },
  },
  {
    title: 'a stream keeps the earlier of two losses',
    async run() {
      const server = await createDamaged();
      server.run(put('a/1'), lose(8, 8));
      assert.equal(await describeRead(server, { stream: 'a/1', limit: 2 }), 'forgotten 9');
      const request = { stream: 'a/1', from: 5, isDescending: true };
      assert.equal(await describeRead(server, { ...request, from: 99, limit: 1 }), 'forgotten 9');
      assert.equal(
        await describeRead(server, { ...request, allowTruncated: true }),
        '5,2,truncated',
      );
    },
  },
  {
    title: 'a stream whose entries are all lost cannot be created again until it is deleted',
    async run() {
      const server = await createDamaged();
      assert.equal(server.run(put('a/2', { after: 0 })), 'streamConflict 3');
      assert.equal(server.run(deleteStream('a/2'), put('a/2', { after: 0 })), undefined);
      assert.equal(await describeRead(server, { stream: 'a/2', continuesStream: true }), '8');
      assert.equal(getJournalState(server.state).streamGaps.has('a/2'), false);
    },
  },
  {
    title: 'a tail ends before a lost range of its streams, even if it is shared',
    async run() {
      const server = await createDamaged();
      const asOf = countRemovals(getJournalState(server.state));
      for (const reader of [{}, { asOf }, { asOf, isShared: true }]) {
        assert.equal(await describeTail(server, 'a/', reader), 'forgotten');
        assert.equal(await describeTail(server, 'new/', reader), '6,7');
      }
      assert.equal(await describeTail(server, 'a/', { allowTruncated: true }), '2,5');
    },
  },
  {
    title: 'a lost range overtakes the consumers that may need it, and changes the epoch',
    async run() {
      const server = await createServer('a/1', 'a/1', 'b/1');
      server.run(
        open({ name: 'behind', prefix: 'a/', next: 1 }),
        open({ name: 'oldest' }),
        open({ name: 'other', prefix: 'b/', next: 1 }),
        open({ name: 'past', next: 3 }),
      );
      const epoch = getJournalEpoch(server.sources);
      server.run(lose(2, 2));
      const overtaken = getJournalState(server.state)
        .consumers.values()
        .filter(consumer => isOvertakenHere(server.sources, consumer));
      assert.equal(overtaken.map(({ name }) => name).join(), 'behind,oldest');
      assert.notEqual(getJournalEpoch(server.sources), epoch);
    },
  },
  {
    title: 'a range within a batch hides only its own entries, and a purge deletes them',
    async run() {
      const server = await createServer();
      server.run(putMany('a', 5));
      await server.save();
      server.run(lose(3, 3));
      for (const filter of [{}, { stream: 'a' }]) {
        const request = { ...filter, allowTruncated: true };
        assert.equal(await describeRead(server, request), '1,2,4,5,truncated');
        const newestFirst = { ...request, from: 9, isDescending: true };
        assert.equal(await describeRead(server, newestFirst), '5,4,2,1,truncated');
      }
      const purger = new JournalPurger(server.sources, new JournalUsage(server.sources));
      await purger.sweepArchive(() => Promise.resolve());
      const stored = await Array.fromAsync(server.archive.read(1));
      assert.deepEqual(
        stored.map(batch => (isHole(batch) ? batch.firstSeq : Buffer.from(batch.data).toString())),
        ['[0,1]', 3, '[3,4]'],
      );
    },
  },
  {
    title: 'lost ranges are merged and bounded, and a trim makes room',
    async run() {
      const server = await createServer();
      const lastSeq = 2 * lostRangesMax + 10;
      server.run(putMany('a', lastSeq));
      assert.equal(server.run(lose(1, lastSeq + 1)), `futureLoss ${lastSeq}`);
      server.run(lose(7, 8), lose(1, 2), lose(4, 4), lose(5, 6));
      assert.equal(getRanges(server), '1-2,4-8');
      for (let count = 2; count < lostRangesMax; count += 1)
        assert.equal(server.run(lose(6 + 2 * count, 6 + 2 * count)), undefined);
      assert.equal(server.run(lose(lastSeq, lastSeq)), `tooManyLostRanges ${lostRangesMax}`);
      server.trim(3);
      assert.equal(server.run(lose(lastSeq, lastSeq)), undefined);
    },
  },
  {
    title: 'a restore from text declares the same range lost',
    run() {
      const parsed = parseCommandLine(`${formatTransaction(singleOperation(lose(3, 4)))} 1`);
      assert.deepEqual(parsed?.type === 'transact' && parsed.transaction.success, [lose(3, 4)]);
    },
  },
];
