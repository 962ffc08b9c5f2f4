import assert from 'node:assert/strict';
import { crc32 } from 'node:zlib';
import {
  type ArchivedBatch,
  encodeBatchHeader,
  toHole,
} from '../../../src/formats/journal-batch.ts';
import { PowerLoss } from '../../../src/simulation/cluster/file-system.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { archiveMagic } from '../../../src/storage/archive/archive-file.ts';
import type { Case } from '../../fixtures/cases.ts';
import { flipEntry, listMissing } from './damage.ts';
import { floorAt } from './floors.ts';
import { IndexedArchive, times } from './indexed-archive.ts';

const keep = <Parts>(parts: Parts): Parts => parts;

/** Returns files of ten entries, in which the streams `a` and `b` alternate. */
async function create(fileCount = 1): Promise<IndexedArchive> {
  const subject = await IndexedArchive.create();
  for (let file = 0; file < fileCount; file += 1)
    await subject.addFile(
      times(10, at => ({ stream: at % 2 === 0 ? 'a' : 'b', wallMs: 100 * file + at })),
    );
  await subject.archive.indexAhead();
  return subject;
}

async function verifyAll({ archive }: IndexedArchive): Promise<void> {
  for (const file of archive.files) await archive.verifyFile(file);
}

const countFiles = ({ disk }: IndexedArchive): number =>
  disk.paths().filter(path => path.endsWith('.jrn')).length;

/** Returns the entries that a read of each single one fails for. */
async function listUnreadable(subject: IndexedArchive): Promise<string> {
  const failed: number[] = [];
  for (const { firstSeq } of subject.batches)
    await subject.check({ firstSeq, lastSeq: firstSeq }, 1).catch(({ message }: Error) => {
      assert.match(message, /is damaged at/);
      failed.push(firstSeq);
    });
  return failed.join();
}

/** Encodes a file as release 0.10.0 could: the checksum becomes 0 at each hole. */
function encodeWithUncheckedHoles(batches: readonly ArchivedBatch[]): Buffer {
  let crc = 0;
  const frames = batches.flatMap(batch => {
    const [header, payload] = [
      Buffer.alloc(8),
      Buffer.concat([encodeBatchHeader(batch), batch.data]),
    ];
    crc = batch.data.length === 0 ? 0 : crc32(payload, crc);
    header.writeUInt32LE(payload.length, 0);
    header.writeUInt32LE(crc, 4);
    return [header, payload];
  });
  return Buffer.concat([archiveMagic, ...frames]);
}

export const damageCases: readonly Case[] = [
  {
    title: 'a damaged file serves every other entry, with its index and without',
    async run() {
      for (const hasIndex of [true, false]) {
        const subject = await create();
        for (const seq of [1, 5, 6, 10]) flipEntry(subject, seq);
        if (!hasIndex) for (const path of subject.runPaths) subject.disk.remove(path);
        await subject.restart();
        assert.equal(await listUnreadable(subject), '1,5,6,10');
        assert.equal(listMissing(subject.archive), '1-1 5-6 10-10');
        await subject.check({ firstSeq: 2 }, 3);
        await subject.check({ lastSeq: 9, isDescending: true }, 3);
        await assert.rejects(subject.check({ firstSeq: 2 }, 4), /damaged at journal entry 5/);
        await subject.archive.close();
      }
    },
  },
  {
    title: 'an index that was built from a damaged file never passes over what it lacks',
    async run() {
      const subject = await create(16);
      flipEntry(subject, 23);
      for (const path of subject.runPaths) subject.disk.remove(path);
      for (let start = 0; start < 2; start += 1) {
        await subject.restart();
        await subject.archive.indexAhead();
        for (const filter of [{ stream: 'a' }, { prefix: 'a' }, { sinceMs: 202, untilMs: 203 }])
          for (const isDescending of [false, true])
            await assert.rejects(subject.check({ ...filter, isDescending }, 100), /is damaged at/);
        await assert.rejects(Array.fromAsync(subject.archive.listExtents(21)), /is damaged at/);
      }
      await subject.archive.close();
    },
  },
  {
    title: 'a repair keeps the part that it gets, through a restart, and completes the file later',
    async run() {
      const subject = await create();
      for (const seq of [3, 7]) flipEntry(subject, seq);
      await verifyAll(subject);
      assert.ok(await subject.archive.mender.fill(subject.batches.slice(0, 5)));
      assert.equal(listMissing(subject.archive), '7-7');
      await subject.restart();
      await subject.archive.drop();
      assert.equal(await listUnreadable(subject), '7');
      assert.ok(!(await subject.archive.mender.fill(subject.batches.slice(0, 5))));
      await subject.archive.mender.fill(subject.batches);
      await subject.archive.drop();
      assert.deepEqual([subject.archive.nameDamagedFiles(), countFiles(subject)], [[], 1]);
      await subject.check({}, 10);
      await subject.archive.close();
    },
  },
  {
    title: 'a read error that passes heals, even after a repair has stored other parts of the file',
    async run() {
      for (const repairs of [[], [3]]) {
        const subject = await create();
        const { path } = subject.archive.files[0] ?? assert.fail();
        const intact = subject.disk.content(path);
        for (const seq of [7, ...repairs]) flipEntry(subject, seq);
        for (const runPath of subject.runPaths) subject.disk.remove(runPath);
        await subject.restart();
        assert.equal(await listUnreadable(subject), [...repairs, 7].join());
        await subject.archive.mender.fill(subject.batches.slice(0, 5));
        await subject.archive.drop();
        assert.equal(countFiles(subject), 1 + repairs.length);
        subject.disk.overwrite(path, intact);
        await subject.archive.mender.recheck(keep);
        await subject.archive.drop();
        assert.deepEqual([subject.archive.nameDamagedFiles(), countFiles(subject)], [[], 1]);
        await subject.check({ stream: 'a' }, 10);
        await subject.archive.close();
      }
    },
  },
  {
    title: 'a power loss at any step of a repair loses no intact entry',
    async run() {
      const damaged = await create();
      for (const seq of [3, 7]) flipEntry(damaged, seq);
      await damaged.archive.close();
      for (let point = 0, hasEnded = false; !hasEnded; point += 1) {
        const subject = await IndexedArchive.create();
        subject.batches = damaged.batches;
        await subject.restart(damaged.disk.afterKill());
        await verifyAll(subject);
        subject.disk.failsAfter = subject.disk.operationCount + point;
        try {
          await subject.archive.mender.fill(subject.batches.slice(0, 5));
          await subject.archive.mender.fill(subject.batches);
          await subject.archive.drop();
          hasEnded = true;
        } catch (error) {
          if (!(error instanceof PowerLoss)) throw error;
        }
        await subject.restart(subject.disk.afterPowerLoss(new Random(point)));
        await subject.archive.drop();
        assert.match(await listUnreadable(subject), hasEnded ? /^$/ : /^(3,7|7|)$/, `at ${point}`);
        await subject.archive.close();
      }
    },
  },
  {
    title: 'a repair takes nothing for an entry that the archive has, or has dropped',
    async run() {
      const subject = await create();
      for (const seq of [2, 7]) flipEntry(subject, seq);
      await verifyAll(subject);
      subject.archive.expireBefore(floorAt(4));
      await subject.archive.drop();
      const wrong = subject.batches.map(batch =>
        batch.firstSeq === 7 ? batch : { ...batch, data: Buffer.from('["wrong"]') },
      );
      await subject.archive.mender.fill(wrong);
      await subject.check({}, 10);
      assert.deepEqual(subject.findText('wrong'), []);
      await subject.archive.close();
    },
  },
  {
    title: 'a part of a longer hole does not make the archive claim a later log index',
    async run() {
      const subject = await create(2);
      subject.disk.remove(subject.archive.files[1]?.path ?? '');
      await subject.restart();
      await subject.archive.mender.fill([toHole({ index: 900, term: 1, wallMs: 1 }, 5, 500)]);
      await subject.restart();
      assert.deepEqual([listMissing(subject.archive), subject.archive.throughIndex], ['', 20]);
    },
  },
  {
    title: 'a hole to which 0.10.0 gave the checksum 0 is read, and its file is rewritten',
    async run() {
      const subject = await create();
      const { path } = subject.archive.files[0] ?? assert.fail();
      subject.batches = subject.batches.map((batch, at) =>
        [0, 4, 9].includes(at) ? toHole(batch, at + 1, at + 2) : batch,
      );
      const content = encodeWithUncheckedHoles(subject.batches);
      subject.disk.overwrite(path, content);
      await subject.restart();
      assert.deepEqual(await Array.fromAsync(subject.archive.read(1)), subject.batches);
      await subject.check({ firstSeq: 2 }, 10);
      // Without a checksum, only its neighbours show that a hole has grown.
      subject.disk.overwrite(path, Buffer.from(content).fill(0x40, 55, 56).fill(0, 54, 55));
      await verifyAll(subject);
      assert.equal(listMissing(subject.archive), '1-1');
      subject.disk.overwrite(path, content);
      await subject.archive.mender.recheck(keep);
      await verifyAll(subject);
      assert.deepEqual(subject.archive.nameDamagedFiles(), []);
      await subject.check({}, 10);
      await subject.archive.close();
    },
  },
];
