import assert from 'node:assert/strict';
import { readPage } from '../../../src/host/journal/journal-page.ts';
import { rejectIfRestored } from '../../../src/host/journal/journal-queries.ts';
import { findJournalGap, getJournalState } from '../../../src/host/journal/journal-reader.ts';
import { startRecordSelect } from '../../../src/host/journal/previous-release.ts';
import { countUsed, currentHistory } from '../../../src/machines/journal/histories.ts';
import { findLoss } from '../../../src/machines/journal/losses.ts';
import { createRestoredState } from '../../../src/machines/runtime/restored-state.ts';
import type { Case } from '../../fixtures/cases.ts';
import { createServer, open, put } from '../core/stream-cases.ts';
import type { JournalFixture } from './journal-fixture.ts';

const floor = 1.8e15;

/** Returns a server with the entries 1, 2, `floor + 1` and `floor + 2`. */
async function createRestored(): Promise<JournalFixture> {
  const server = await createServer('a', 'a');
  assert.equal(server.run({ op: 'journal.skipNumbers', through: floor }), undefined);
  server.run(put('a'), put('a'));
  return server;
}

const select = (server: JournalFixture, from: number) =>
  startRecordSelect(server.sources, { from, limit: 9 })();

export const skippedNumberCases: readonly Case[] = [
  {
    title: 'a position among the skipped numbers is refused without a history, and no other is',
    async run() {
      const server = await createRestored();
      const history = currentHistory(getJournalState(server.state));
      for (const [after, expected] of [
        [2, undefined],
        [3, { lastShared: 2 }],
        [floor - 1, { lastShared: undefined }],
        [floor, undefined],
      ] as const) {
        assert.deepEqual((await select(server, after + 1)).restored, expected);
        assert.equal(
          rejectIfRestored(server.state, history, after)?.reason,
          expected && 'restored',
        );
      }
      assert.equal(server.run(open({ next: 4 })), 'consumerRestored');
      assert.equal(server.run(put('a', { after: 3 })), `streamRestored ${floor + 2}`);
    },
  },
  {
    title: 'a restored server judges no position beyond its entries before the numbers have jumped',
    async run() {
      const server = await createServer('a', 'a');
      server.state = createRestoredState(server.state, 2e12);
      assert.equal((await select(server, 3)).lastSeq, 2);
      await assert.rejects(select(server, 4), /try again/);
    },
  },
  {
    title: 'skipped numbers are no entries and no gap, in the log and in the archive',
    async run() {
      const server = await createRestored();
      for (let round = 0; round < 3; round += 1) {
        for (const filter of [{}, { stream: 'a' }, { sinceMs: 0 }])
          for (const isDescending of [false, true]) {
            const range = { from: isDescending ? floor + 2 : 1, limit: 4, throughSeq: floor + 2 };
            const page = await readPage(server.sources, { ...range, ...filter, isDescending });
            const seqs = page.entries.filter(({ data }) => data.length > 0).map(({ seq }) => seq);
            assert.deepEqual(isDescending ? seqs.reverse() : seqs, [1, 2, floor + 1, floor + 2]);
          }
        assert.equal(findJournalGap(server.sources), undefined);
        assert.equal(countUsed(getJournalState(server.state), 2, floor + 1), 2);
        await server.save();
        await server.restart();
      }
    },
  },
  {
    title: 'a trim into the skipped numbers stops no reader at the last shared entry',
    async run() {
      const server = await createRestored();
      server.trim(100);
      const journal = getJournalState(server.state);
      assert.equal(journal.firstSeq, floor + 1);
      assert.equal(findLoss(journal, { from: 3 }, floor + 1), undefined);
      assert.equal(findLoss(journal, { from: 2 }, floor + 1)?.oldest, floor + 1);
      const { entries } = await select(server, 3);
      assert.deepEqual(
        entries.map(({ seq }) => seq),
        [3, floor + 1, floor + 2],
      );
    },
  },
  {
    title: 'a restore from text moves the count of removals ahead too',
    async run() {
      const server = await createRestored();
      server.trim(2);
      assert.equal(getJournalState(server.state).removalCount, floor + 1);
    },
  },
  {
    title: 'numbers are skipped only forwards, and not after an append of the same transaction',
    async run() {
      const server = await createServer('a', 'a');
      assert.equal(server.run({ op: 'journal.skipNumbers', through: 2 }), 'cannotSkip 2');
      assert.equal(server.run(put('a'), { op: 'journal.skipNumbers', through: 9 }), 'cannotSkip 3');
    },
  },
];
