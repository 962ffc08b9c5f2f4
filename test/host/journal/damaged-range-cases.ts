import assert from 'node:assert/strict';
import { isHole } from '../../../src/formats/journal-batch.ts';
import { readBatches } from '../../../src/host/journal/journal-reader.ts';
import { offerJournal, storeOfferedJournal } from '../../../src/host/journal/journal-transfer.ts';
import { JournalPurger } from '../../../src/host/retention/journal-purger.ts';
import { JournalUsage } from '../../../src/host/retention/journal-usage.ts';
import { SimulatedFileSystem } from '../../../src/simulation/cluster/file-system.ts';
import type { Case } from '../../fixtures/cases.ts';
import { openArchive } from '../../storage/archive/archive-corruption.ts';
import { flipEntry, listMissing } from '../../storage/archive/damage.ts';
import type { JournalFixture } from './journal-fixture.ts';
import { createRepair, createServer, fetchFrom, noPeers } from './repair-fixture.ts';

/** Returns a server with twelve entries in three files, which does not know of its damage yet. */
async function createDamaged(...seqs: number[]): Promise<JournalFixture> {
  const server = await createServer(4);
  for (const seq of seqs) flipEntry(server, seq);
  return server;
}

async function scrub(server: JournalFixture): Promise<JournalFixture> {
  for (const file of server.archive.files) await server.archive.verifyFile(file);
  return server;
}

const noStep = (): Promise<void> => Promise.resolve();

export const damagedRangeCases: readonly Case[] = [
  {
    title: 'a repair joins the parts of two peers, although neither has the whole range',
    async run() {
      const server = await scrub(await createDamaged(2, 3, 4, 5, 6, 11));
      const repair = createRepair(
        server,
        fetchFrom(await createDamaged(2, 4, 11), await createDamaged(3, 5)),
      );
      await repair.run();
      assert.deepEqual(repair.damagedFiles, []);
      assert.equal(await server.checkPage(1, 20, false), undefined);
    },
  },
  {
    title:
      'a repair stores what peers have around an entry that all lack, and then holds no read up',
    async run() {
      const server = await createServer(4);
      server.disk.remove(server.archive.files[1]?.path ?? '');
      await server.restart();
      const repair = createRepair(server, fetchFrom(await createDamaged(6)));
      assert.ok(repair.hasNewGaps);
      await repair.run();
      assert.equal(listMissing(server.archive), '6-6');
      assert.ok(!repair.hasNewGaps);
    },
  },
  {
    title: 'later passes ask only for the entries that no peer had, not for those between them',
    async run() {
      const [server, peer] = [await scrub(await createDamaged(5, 8)), await createDamaged(5, 8)];
      const requests = new Set<string>();
      const repair = createRepair(server, {
        fetchEntries(source, range, store) {
          requests.add(`${range.firstSeq}-${range.lastSeq}`);
          return fetchFrom(peer).fetchEntries(source, range, store);
        },
      });
      await repair.run();
      requests.clear();
      await repair.run();
      assert.deepEqual([...requests], ['5-5', '8-8']);
    },
  },
  {
    title: 'a file whose repair must wait for a backup does not hold up the others',
    async run() {
      const server = await scrub(await createDamaged(2, 10));
      assert.equal(server.run({ op: 'journal.declareLost', firstSeq: 2, lastSeq: 2 }), undefined);
      server.archive.hold(1);
      await createRepair(server, fetchFrom(await createServer(4))).run();
      assert.equal(listMissing(server.archive), '2-2');
    },
  },
  {
    title: 'a missing range becomes a hole only as far as it is declared lost',
    async run() {
      const server = await scrub(await createDamaged(1, 6, 7, 8, 9));
      const repair = createRepair(server, noPeers);
      await repair.run();
      assert.equal(listMissing(server.archive), '1-1 6-9');
      for (const [firstSeq, lastSeq] of [
        [1, 1],
        [7, 9],
      ] as const)
        assert.equal(server.run({ op: 'journal.declareLost', firstSeq, lastSeq }), undefined);
      // A backup need not wait for the repair.
      const read = await Array.fromAsync(readBatches(server.sources, 7)).catch(assert.ifError);
      assert.deepEqual(read?.map(batch => [batch.count, isHole(batch)]).slice(0, 2), [
        [3, true],
        [1, false],
      ]);
      assert.ok(repair.hasNewGaps);
      await repair.run();
      assert.equal(listMissing(server.archive), '6-6');
      assert.equal(await server.checkPage(10, 20, false), undefined);
    },
  },
  {
    title: 'repeated partial repairs of a file keep only the original beside the copy',
    async run() {
      const server = await scrub(await createDamaged(5, 6, 7, 8));
      const countFiles = () => server.archiveFiles.length;
      const [repair, intactCount] = [createRepair(server, noPeers), countFiles()];
      for (const seq of [5, 6, 7]) {
        server.run({ op: 'journal.declareLost', firstSeq: seq, lastSeq: seq });
        await repair.run();
        assert.equal(listMissing(server.archive), `${seq + 1}-8`);
        assert.equal(countFiles(), intactCount + 1);
      }
    },
  },
  {
    title: 'a download carries a gap as a gap, wherever it is',
    async run() {
      for (const [seqs, expected] of [
        [[1], '1-1'],
        [[4, 5, 8], '4-5 8-8'],
        [[12], '12-12'],
      ] as const) {
        const { sources, state } = await createDamaged(...seqs);
        const [offer, archive] = [
          offerJournal(sources, 0),
          await openArchive(new SimulatedFileSystem()),
        ];
        const throughIndex = state.appliedIndex;
        const batches = offer.read(throughIndex);
        await assert.doesNotReject(
          storeOfferedJournal(archive, {
            state,
            throughIndex,
            floor: offer.floor,
            batches,
            replacesAll: false,
          }),
        );
        const missing = archive.findMissing(1).map(gap => `${gap.firstSeq}-${gap.lastSeq}`);
        assert.equal(missing.join(' '), expected);
      }
    },
  },
  {
    title: 'a download fails at an error that is no known damage',
    async run() {
      const server = await createServer(4);
      server.disk.openToRead = () => Promise.reject(new Error('too many open files'));
      const batches = offerJournal(server.sources, 0).read(server.state.appliedIndex);
      await assert.rejects(Array.fromAsync(batches), /too many open files/);
    },
  },
  {
    title:
      'an erasure fails while a damaged file may hold hidden entries, and removes them after its repair',
    async run() {
      const server = await scrub(await createDamaged(7));
      const trim = { group: '', before: 7, ruleVersion: 0, isWholePrefix: false, unread: [] };
      server.runAsLeader({ op: 'journal.trimGroup', ...trim });
      const purger = new JournalPurger(server.sources, new JournalUsage(server.sources));
      const erase = () =>
        purger.purge({ purgeLog: noStep, onStep: noStep, includesGroups: true, erases: true });
      await assert.rejects(erase(), /until it is repaired/);
      await createRepair(server, fetchFrom(await createServer(4))).run();
      await erase();
      assert.ok(!server.archiveFiles.some(path => server.disk.content(path).includes('{"a":6}')));
    },
  },
];
