import assert from 'node:assert/strict';
import type { NodeId } from '../../../src/common/types.ts';
import { readPage } from '../../../src/host/journal/journal-page.ts';
import { firstRetainedSeq } from '../../../src/host/journal/journal-reader.ts';
import { scanReplayedJournal } from '../../../src/host/journal/scan-journal.ts';
import { createReplicatedState } from '../../../src/machines/runtime/replicated-state.ts';
import { SimulatedFileSystem } from '../../../src/simulation/cluster/file-system.ts';
import { collect } from '../../../src/simulation/restore/generation.ts';
import { JournalArchive } from '../../../src/storage/archive/journal-archive.ts';
import type { Case } from '../../fixtures/cases.ts';
import { until } from '../../fixtures/until.ts';
import {
  batches,
  filledArchive,
  openArchive,
  toAsync,
} from '../../storage/archive/archive-corruption.ts';
import { floorAt } from '../../storage/archive/floors.ts';
import { openMetadata } from '../../storage/crash-points.ts';
import { JournalFixture } from './journal-fixture.ts';
import { createRepair, createServer, fetchFrom, noPeers } from './repair-fixture.ts';

const listFiles = (disk: SimulatedFileSystem) => disk.paths().filter(path => path.endsWith('.jrn'));
const listRanges = ({ files }: JournalArchive) =>
  files.map(({ firstSeq, lastSeq }) => `${firstSeq}-${lastSeq}`);

export const deletionCases: readonly Case[] = [
  {
    title: 'the start in a manifest deletes no file unless a committed floor covers it',
    async run() {
      const disk = new SimulatedFileSystem();
      await filledArchive(disk);
      openMetadata(disk).update({ archiveFloor: { firstSeq: 17, lastSeq: 32, throughIndex: 80 } });
      const archive = await openArchive(disk);
      await archive.drop();
      await archive.rewriteOldestFile();
      assert.equal(listFiles(disk).length, 4);
      await archive.drop(floorAt(17));
      assert.deepEqual(listRanges(archive), ['17-24', '25-32']);
    },
  },
  {
    title: 'received entries delete the older files only as far as the floor covers the gap',
    async run() {
      for (const [floor, firstSeq, missing] of [
        [20, 1, [{ firstSeq: 33, lastSeq: 40 }]],
        [41, 41, []],
      ] as const) {
        const archive = await filledArchive(new SimulatedFileSystem());
        const received = { batches: toAsync(batches(41, 4)), throughIndex: 90, lastSeq: 48 };
        await archive.receive({ ...received, floor: floorAt(floor) });
        assert.deepEqual([archive.firstSeq, archive.findMissing()], [firstSeq, missing]);
      }
    },
  },
  {
    title: 'an interrupted download from a damaged source does not move the start that readers see',
    async run() {
      const { sources } = await JournalFixture.create();
      const received = { batches: toAsync(batches(41, 4)), throughIndex: 90, lastSeq: 48 };
      await sources.archive.receive({ ...received, floor: floorAt(1) });
      const request = { from: 1, limit: 10, throughSeq: 0 };
      const page = await readPage({ ...sources, state: createReplicatedState() }, request);
      assert.deepEqual([page.entries, page.firstKept, page.isTruncated], [[], 1, false]);
    },
  },
  {
    title: 'a gap is filled in files that do not overlap the damaged one beside it',
    async run() {
      const disk = new SimulatedFileSystem();
      const [lost, corrupt] = (await filledArchive(disk)).files;
      disk.remove(lost?.path ?? '');
      disk.overwrite(corrupt?.path ?? '', Buffer.from('damaged'));
      const archive = new JournalArchive(disk, '/data', openMetadata(disk), { fileMaxBytes: 200 });
      await assert.rejects(collect(archive.read(9)));
      await archive.mender.fill(batches(1, 8));
      assert.deepEqual(listRanges(archive), ['1-6', '7-8', '9-16', '17-24', '25-32']);
      assert.equal(listFiles(disk).length, 5);
    },
  },
  {
    title: 'a crash during a repair keeps the restored entries, whichever name sorts first',
    async run() {
      for (const wallMs of [1, 10 ** 9]) {
        const disk = new SimulatedFileSystem();
        await filledArchive(disk);
        disk.writeAndSync(`/data/entries-20-1-8-${wallMs}.jrn`, 'damaged');
        const archive = await openArchive(disk);
        await archive.drop();
        await archive.mender.recheck(parts => parts);
        await archive.drop();
        assert.deepEqual([archive.nameDamagedFiles(), listFiles(disk).length], [[], 4]);
        assert.deepEqual(await collect(archive.read(1)), batches(1, 16));
      }
    },
  },
  {
    title: 'a restart from a snapshot before a trim does not take the deleted entries for damage',
    async run() {
      const server = await createServer();
      server.archive.expireBefore(floorAt(5));
      await server.archive.drop();
      await server.restart();
      assert.equal(firstRetainedSeq(server.sources), 5);
      assert.deepEqual(createRepair(server, noPeers).damagedFiles, []);
    },
  },
  {
    title: 'entries that an older release dropped are damage until a peer has sent them',
    async run() {
      const [server, peer] = [await createServer(), await createServer()];
      // The drop ends within a batch.
      server.archive.expireBefore({ ...floorAt(7), isCommitted: false });
      await server.archive.drop();
      await server.archive.rewriteOldestFile();
      const alone = createRepair(server, noPeers);
      await alone.run();
      assert.deepEqual(alone.damagedFiles, ['entries-*-1-6-*.jrn']);
      assert.match((await server.checkPage(1, 20, false)) ?? '', /cannot be read/);
      await createRepair(server, fetchFrom(peer)).run();
      assert.deepEqual(alone.damagedFiles, []);
      assert.equal(await server.checkPage(1, 20, false), undefined);
    },
  },
  {
    title: 'a lost file that no peer has is given up only as far as its entries have expired',
    async run() {
      const server = await createServer();
      server.runAsLeader({ op: 'journal.expire', before: 7 });
      server.disk.remove(server.archive.files[1]?.path ?? '');
      await server.restart();
      const repair = createRepair(server, noPeers);
      await repair.run();
      assert.deepEqual(repair.damagedFiles, ['entries-*-7-8-*.jrn']);
    },
  },
  {
    title: 'a repair stores no hole while a backup that began before the trim is reading',
    async run() {
      const [server, peer] = [await createServer(), await createServer()];
      const trim = { group: '', before: 7, ruleVersion: 0, isWholePrefix: false, unread: [] };
      peer.runAsLeader({ op: 'journal.trimGroup', ...trim });
      server.disk.remove(server.archive.files[1]?.path ?? '');
      await server.restart();
      const repair = createRepair(server, fetchFrom(peer));
      const release = server.archive.hold(1);
      await repair.run();
      assert.deepEqual(repair.damagedFiles, ['entries-*-5-8-*.jrn']);
      release();
      await repair.run();
      assert.deepEqual(repair.damagedFiles, []);
    },
  },
  {
    title: 'after stop(), the repair starts no further download',
    async run() {
      const server = await createServer();
      for (const at of [0, 2]) server.disk.remove(server.archive.files[at]?.path ?? '');
      await server.restart();
      const downloads: [NodeId, number][] = [];
      let cancel = (): void => undefined;
      const repair = createRepair(server, {
        fetchEntries: (source, { firstSeq }) =>
          new Promise((_, reject) => {
            cancel = () => reject(new Error('cancelled'));
            if (downloads.push([source, firstSeq]) > 1) cancel();
          }),
      });
      void repair.run();
      await until('the first download starts', () => downloads.length === 1);
      const stopped = repair.stop();
      cancel();
      await stopped;
      assert.deepEqual(downloads, [['n1', 1]]);
    },
  },
  {
    title: 'a recovery takes the entries that its state has applied, not those of a download',
    async run() {
      const server = await createServer();
      server.post(2);
      await server.archive.add(toAsync(batches(13, 5)), 100);
      const chunks = await collect(scanReplayedJournal(server.sources, 12));
      const texts = chunks.map(chunk =>
        chunk.type === 'batch' ? `${Buffer.from(chunk.batch.data)}` : '',
      );
      assert.deepEqual([texts.length, texts.at(-1)], [4, '[{"a":13},{"a":14}]']);
    },
  },
];
