import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { zstdCompressSync } from 'node:zlib';
import { featureLevels, servedLevelMin } from '../../../src/common/feature-levels.ts';
import { findSizeLimit } from '../../../src/common/journal-limits.ts';
import type { HiddenEntryRemover } from '../../../src/formats/deletion.ts';
import { type ArchivedBatch, toHole } from '../../../src/formats/journal-batch.ts';
import { offlineHooks, withHooks } from '../../../src/simulation/cluster/file-hooks.ts';
import { SimulatedFileSystem } from '../../../src/simulation/cluster/file-system.ts';
import { type Compression, nodeCompression } from '../../../src/storage/archive/compression.ts';
import { JournalArchive } from '../../../src/storage/archive/journal-archive.ts';
import { CorruptFileError } from '../../../src/storage/fs/frames.ts';
import { listFrames, misplaceBlock } from '../../fixtures/archive-files.ts';
import type { Case } from '../../fixtures/cases.ts';
import { toAsync } from './archive-corruption.ts';
import { flipEntry, listMissing } from './damage.ts';
import { IndexedArchive, times } from './indexed-archive.ts';

/** Returns batches of one entry with about 1 KB. The stream changes after every 40. */
const createBatches = (count: number, getData = () => `["${'log line '.repeat(110)}"]`) =>
  times(count, (at): ArchivedBatch => {
    const [firstSeq, stream] = [at + 1, `logs/${Math.floor(at / 40) % 2}`];
    const batch = { index: firstSeq, term: 1, wallMs: at, firstSeq, count: 1, stream };
    return { ...batch, data: Buffer.from(getData()), ...(at % 7 === 0 && { trace: '{}' }) };
  });

/** Stores batches at a level, and counts the blocks that are compressed and decompressed. */
async function store(batches: readonly ArchivedBatch[], level = featureLevels.compressedArchive) {
  const [disk, calls] = [new SimulatedFileSystem(), { compress: 0, decompress: 0 }];
  const compression: typeof nodeCompression = {
    ...nodeCompression,
    compress(contents) {
      calls.compress += contents.length;
      return nodeCompression.compress(contents);
    },
    decompress(compressed, contentBytes) {
      calls.decompress += 1;
      return nodeCompression.decompress(compressed, contentBytes);
    },
  };
  const archive = new JournalArchive(disk, '/data', undefined, {
    compression,
    fileMaxBytes: 400_000,
  });
  archive.adoptLevel(level);
  await archive.add(toAsync(batches), batches.length);
  calls.decompress = 0;
  return { disk, archive, calls };
}

const readAll = (archive: JournalArchive) => Array.fromAsync(archive.read(1));

const compressAll = (contents: readonly Buffer[]) =>
  contents.map(content => zstdCompressSync(content));

const threadFaults: Readonly<Record<string, Compression['compress']>> = {
  'the blocks in another order': async contents => compressAll(contents).reverse(),
  'too few blocks': async contents => compressAll(contents).slice(0, -1),
  'one changed byte': async contents =>
    compressAll(contents.map(content => Buffer.from(content).fill('?', content.length - 1))),
  'no Zstandard data': async contents => contents.map(() => Buffer.from('garbage')),
  'an error': () => Promise.reject(new Error('the thread has exited')),
};

/** Stores batches whose blocks all have the same size, and puts the first block's data into the third. */
async function storeMisplaced() {
  const batches = createBatches(64).map(({ trace: _, ...batch }) => ({ ...batch, stream: 'a' }));
  const { disk, archive } = await store(batches);
  await archive.close();
  const { path } = archive.files[0] ?? assert.fail();
  const [, , third, fourth] = listFrames(disk.content(path));
  assert.ok(third && fourth);
  disk.overwrite(path, await misplaceBlock(disk.content(path), 2));
  const lost = `${third.firstSeq}-${fourth.firstSeq - 1}`;
  return { batches, lost, archive: new JournalArchive(disk, '/data') };
}

const discoveries: Readonly<Record<string, (archive: JournalArchive) => Promise<unknown>>> = {
  'the scrubber': archive => archive.verifyFile(archive.files[0] ?? assert.fail()),
  'a read of the whole file': archive => assert.rejects(readAll(archive), CorruptFileError),
  'a read of a stream': archive =>
    assert.rejects(
      archive.select({ stream: 'a', firstSeq: 35, lastSeq: 64 }, 100),
      CorruptFileError,
    ),
};

export const blockCases: readonly Case[] = [
  ...Object.entries(threadFaults).map(([fault, compress]) => ({
    title: `the archive stores plain frames, and reports it, if the thread returns ${fault}`,
    async run() {
      const [batches, disk] = [createBatches(100), new SimulatedFileSystem()];
      const compression = { ...nodeCompression, compress };
      const archive = new JournalArchive(disk, '/data', undefined, { compression });
      const failures: Error[] = [];
      archive.listener = { compressionFailed: error => failures.push(error) };
      archive.adoptLevel(featureLevels.compressedArchive);
      await archive.add(toAsync(batches), batches.length);
      assert.equal(failures.length, 1);
      assert.deepEqual(await readAll(archive), batches);
    },
  })),
  {
    title: 'a file that lacks some of its writes is not archived',
    async run() {
      const disk = withHooks(new SimulatedFileSystem(), offlineHooks);
      const openLogFile: typeof disk.openLogFile = async path => {
        const file = await disk.openLogFile(path);
        const lastFrame = (bytes: Uint8Array) => listFrames(Buffer.from(bytes)).at(-1)?.start;
        return {
          ...file,
          write: (bytes, at) => file.write(bytes.subarray(0, lastFrame(bytes)), at),
        };
      };
      const archive = new JournalArchive({ ...disk, openLogFile }, '/data');
      await assert.rejects(archive.add(toAsync(createBatches(10)), 10), CorruptFileError);
      assert.deepEqual([archive.throughIndex, disk.list('/data')], [0, []]);
    },
  },
  ...Object.entries(discoveries).map(([reader, discover]) => ({
    title: `${reader} finds a block with the data of another, and a repair replaces it`,
    async run() {
      const { batches, lost, archive } = await storeMisplaced();
      await discover(archive);
      assert.equal(listMissing(archive), lost);
      await archive.mender.fill(batches);
      assert.deepEqual([await readAll(archive), archive.corruptRanges], [batches, []]);
    },
  })),
  {
    title: 'a held level writes no block, and the limits count the same sizes with blocks',
    async run() {
      const batches = createBatches(1500);
      const [plain, packed] = [await store(batches, servedLevelMin), await store(batches)];
      assert.equal(plain.calls.compress, 0);
      assert.ok(packed.archive.sizeBytes < plain.archive.sizeBytes / 10);
      const describe = async (disk: SimulatedFileSystem) => {
        const archive = new JournalArchive(disk, '/data');
        return {
          batches: await readAll(archive),
          sizes: archive.files.map(({ plainBytes }) => plainBytes),
          limit: findSizeLimit(archive, 900_000),
          extents: (await Array.fromAsync(archive.listExtents(1))).flat(),
        };
      };
      const expected = await describe(plain.disk);
      assert.deepEqual(expected.batches, batches);
      assert.deepEqual(
        expected.sizes,
        plain.archive.files.map(({ sizeBytes }) => sizeBytes),
      );
      assert.deepEqual(await describe(packed.disk), expected);
    },
  },
  {
    title: 'single events of alternating streams, and data that does not shrink, stay plain',
    async run() {
      const alternating = createBatches(50).map((batch, at) => ({
        ...batch,
        stream: `s/${at % 2}`,
      }));
      const noise = createBatches(50, () => randomBytes(1000).toString('latin1')).map(batch => ({
        ...batch,
        data: Buffer.from(batch.data.toString(), 'latin1'),
      }));
      for (const batches of [alternating, noise]) {
        const [plain, packed] = [await store(batches, servedLevelMin), await store(batches)];
        assert.deepEqual(packed.archive.files, plain.archive.files);
      }
    },
  },
  {
    title: 'a read decompresses, and a deletion compresses again, nothing of other streams',
    async run() {
      const batches = createBatches(320);
      const { archive, calls } = await store(batches);
      const blockCount = calls.compress;
      const read = await archive.select({ stream: 'logs/1', firstSeq: 1, lastSeq: 320 }, 1000);
      assert.deepEqual([read.batches.length, calls.decompress], [160, blockCount / 2]);
      const hide = (batch: ArchivedBatch): ArchivedBatch =>
        batch.stream === 'logs/1' && batch.firstSeq < 290
          ? toHole(batch, batch.firstSeq, batch.firstSeq + 1)
          : batch;
      async function* remove(stored: AsyncIterable<ArchivedBatch>) {
        for await (const batch of stored) yield hide(batch);
      }
      await archive.rewrite(1, remove as unknown as HiddenEntryRemover);
      // Only the 31 remaining entries of the last run form new blocks.
      assert.ok(calls.compress - blockCount <= 3, `${calls.compress - blockCount} new blocks`);
      assert.deepEqual(await readAll(archive), batches.map(hide));
    },
  },
  {
    title: 'a block that loses its last batch is not copied as it was',
    async run() {
      const subject = await IndexedArchive.create();
      subject.startCompressing();
      await subject.addFile(times(40, () => ({ stream: 'a' })));
      async function* removeLast(stored: AsyncIterable<ArchivedBatch>) {
        for await (const batch of stored)
          yield batch.firstSeq === 40 ? toHole(batch, 40, 41) : batch;
      }
      assert.equal(subject.findText('{"40":').length, 1);
      await subject.archive.rewrite(1, removeLast as unknown as HiddenEntryRemover);
      assert.deepEqual(subject.findText('{"40":'), []);
    },
  },
  {
    title: 'a read that starts or ends within a block returns each batch once, in both directions',
    async run() {
      const subject = await IndexedArchive.create();
      subject.startCompressing();
      await subject.addFile(
        times(1500, at => ({ stream: `s/${Math.floor(at / 700)}`, wallMs: at })),
      );
      for (const isDescending of [false, true])
        for (const filter of [
          {},
          { stream: 's/1' },
          { prefix: 's/' },
          { sinceMs: 33, untilMs: 77 },
        ])
          await subject.check({ ...filter, firstSeq: 20, lastSeq: 1480, isDescending }, 1500);
      await subject.archive.close();
    },
  },
  {
    title: 'damage loses exactly the blocks that it hits, even if it wipes out whole ones',
    async run() {
      const stored = await store(createBatches(200));
      const { disk, archive } = stored;
      const file = archive.files[0] ?? assert.fail();
      const intact = disk.content(file.path);
      const frames = listFrames(intact);
      const [second, third, fifth] = [1, 2, 4].map(at => frames[at] ?? assert.fail());
      assert.ok(second && third && fifth);
      for (let offset = second.start; offset < second.end; offset += 1) {
        disk.overwrite(
          file.path,
          Buffer.from(intact).fill(intact.readUInt8(offset) ^ 4, offset, offset + 1),
        );
        await archive.verifyFile(file);
        assert.equal(listMissing(archive), `${second.firstSeq}-${third.firstSeq - 1}`, `${offset}`);
      }
      disk.overwrite(file.path, Buffer.from(intact).fill(0, second.start + 9, fifth.start));
      await archive.verifyFile(file);
      assert.equal(listMissing(archive), `${second.firstSeq}-${fifth.firstSeq - 1}`);
      disk.overwrite(file.path, intact);
      flipEntry(stored, 200);
      await archive.verifyFile(file);
      await archive.mender.fill(createBatches(200));
      assert.deepEqual(await readAll(archive), createBatches(200));
    },
  },
  {
    title: 'a batch of several megabytes is one block',
    async run() {
      const batches = createBatches(2, () => JSON.stringify(times(200_000, at => `entry ${at}`)));
      const { archive, calls } = await store(batches);
      assert.deepEqual([await readAll(archive), calls.compress], [batches, 2]);
    },
  },
];
