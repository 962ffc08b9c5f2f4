import assert from 'node:assert/strict';
import { basename } from 'node:path';
import type { BatchSelection } from '../../../src/common/journal-filter.ts';
import { toPosixPath } from '../../../src/simulation/cluster/path-map.ts';
import { isIndexName, toIndexPath } from '../../../src/storage/archive/archive-file.ts';
import type { Case } from '../../fixtures/cases.ts';
import { until } from '../../fixtures/until.ts';
import { IndexedArchive, times } from './indexed-archive.ts';

/** Fills and indexes an archive. `name` gets the position of a batch in the whole journal. */
async function fill(
  fileCount: number,
  batchesPerFile: number,
  name: (at: number) => string,
): Promise<IndexedArchive> {
  const subject = await IndexedArchive.create();
  for (let file = 0; file < fileCount; file += 1)
    await subject.addFile(
      times(batchesPerFile, at => ({ stream: name(file * batchesPerFile + at) })),
    );
  await subject.archive.indexAhead();
  return subject;
}

/** Measures a read on a restarted archive, so that no page is cached. */
async function measure(subject: IndexedArchive, selection: Partial<BatchSelection>, limit: number) {
  await subject.restart();
  const { disk } = subject;
  const [readCount, readBytes] = [disk.readCount, disk.readBytes];
  const batches = await subject.check(selection, limit);
  const returnedBytes = batches.reduce((sum, { data }) => sum + data.length, 0);
  return {
    reads: disk.readCount - readCount,
    bytes: disk.readBytes - readBytes,
    bytesPerByte: (disk.readBytes - readBytes) / returnedBytes,
  };
}

export const indexCases: readonly Case[] = [
  {
    title: 'a read by time returns the entries without a stream below a merged run',
    async run() {
      const subject = await IndexedArchive.create();
      for (let file = 0; file < 40; file += 1)
        await subject.addFile([{ stream: 'a', wallMs: 1000 }, { wallMs: 2000 + file }]);
      await subject.archive.indexAhead();
      assert.ok(subject.mergedRunPaths.length > 0);
      for (const isDescending of [false, true])
        assert.equal((await subject.check({ sinceMs: 2000, isDescending }, 100)).length, 40);
    },
  },
  {
    title: 'a read without cached pages takes a bounded number of bytes per byte that it returns',
    async run() {
      const name = (at: number): string => `${at % 100 === 0 ? 'refunds' : 'orders'}/${at % 400}`;
      const subject = await fill(16, 2500, name);
      for (const [selection, limit, bytesPerByteMax] of [
        [{ stream: 'orders/17' }, 1000, 2],
        [{ stream: 'orders/17', isDescending: true }, 100, 2],
        [{ prefix: 'refunds/', firstSeq: 9000 }, 100, 2.5],
        [{ prefix: 'orders/1', firstSeq: 9000 }, 100, 4],
        [{ prefix: 'orders/', firstSeq: 9000 }, 100, 3],
        [{ firstSeq: 9000 }, 100, 2],
      ] as const) {
        const { bytesPerByte } = await measure(subject, selection, limit);
        assert.ok(bytesPerByte <= bytesPerByteMax, `${JSON.stringify(selection)}: ${bytesPerByte}`);
      }
      const { bytes } = await measure(subject, { stream: 'orders/17', isDescending: true }, 1);
      assert.ok(bytes < 9000, `the newest batch took ${bytes} bytes`);
    },
  },
  {
    title: 'a read by stream or prefix takes as many reads among 256 files as among 16',
    async run() {
      const countReads = async (fileCount: number): Promise<number[]> => {
        const isWanted = (at: number): boolean => at % fileCount === 0;
        const subject = await fill(fileCount, 1, at => (isWanted(at + 1) ? 'new/1' : 'old/1'));
        return [
          (await measure(subject, { stream: 'new/1' }, 100)).reads,
          (await measure(subject, { prefix: 'new/' }, 100)).reads,
        ];
      };
      assert.deepEqual(
        [await countReads(16), await countReads(256)],
        [
          [4, 4],
          [4, 4],
        ],
      );
    },
  },
  {
    title: 'an erased name leaves every run, whenever the erasure meets a merge',
    async run() {
      for (let delay = 0; delay < 400; delay += 1 + (delay >> 3)) {
        const subject = await fill(15, 2, at => (at === 9 ? 'secret' : 'a'));
        await subject.addFile([{ stream: 'a' }]);
        for (let turn = 0; turn < delay; turn += 1) await Promise.resolve();
        await subject.erase('secret');
        assert.deepEqual(subject.findText('secret'), []);
        await subject.archive.indexAhead();
        assert.deepEqual(subject.findText('secret'), []);
        await subject.check({ prefix: '' }, 100);
        await subject.archive.close();
      }
    },
  },
  {
    title:
      'a start deletes a merged run whose files have changed, and an older release deletes all',
    async run() {
      const subject = await fill(16, 2, at => (at === 0 ? 'secret' : 'a'));
      const [path = '', ...others] = subject.mergedRunPaths;
      assert.deepEqual([isIndexName(basename(path)), others], [true, []]);
      const content = subject.disk.content(path);
      await subject.restart();
      assert.deepEqual(subject.mergedRunPaths, [path]);
      await subject.erase('secret');
      await (await subject.disk.openLogFile(path)).write(content, 0);
      await subject.restart();
      assert.deepEqual(subject.findText('secret'), []);
    },
  },
  {
    title: 'a merged run is rebuilt after damage and after a rewrite, but not at the oldest files',
    async run() {
      const subject = await fill(48, 2, at => (at === 41 ? 'secret' : 'a'));
      const waitForMerged = async (count: number): Promise<void> => {
        await subject.check({ stream: 'a' }, 1000);
        await until(`${count} merged runs`, async () => {
          await subject.archive.indexAhead();
          return subject.mergedRunPaths.length === count;
        });
      };
      const [path = ''] = subject.mergedRunPaths;
      const intact = subject.disk.content(path);
      subject.disk.overwrite(path, Buffer.from(intact).fill(1, 2100, 2101));
      await waitForMerged(3);
      assert.deepEqual(subject.disk.content(path), intact);
      await subject.erase('secret');
      await waitForMerged(3);
      await subject.dropOldestFile();
      await waitForMerged(2);
      await subject.archive.close();
    },
  },
  {
    title: 'a damaged name in a leaf hides no entry of its stream',
    async run() {
      const subject = await fill(1, 4, at => (at % 2 === 0 ? 'first' : 'second'));
      const [path = ''] = subject.runPaths;
      const content = subject.disk.content(path);
      content.write('X', content.indexOf('second') + 1);
      subject.disk.overwrite(path, content);
      await subject.restart();
      await subject.check({ stream: 'second' }, 10);
      await subject.archive.close();
    },
  },
  {
    title: 'reads work while indexes of an older format are replaced, and on a full disk',
    async run() {
      for (const isFull of [false, true]) {
        const subject = await fill(17, 3, at => `s/${at % 4}`);
        await subject.restartAfterUpgrade();
        if (isFull) subject.disk.openLogFile = failToCreate(subject);
        const indexing = subject.archive.indexAhead();
        await Promise.all(times(300, at => subject.check({ stream: `s/${at % 4}` }, 100)));
        await indexing;
        assert.equal(subject.findText('GRAFTIX2').length, isFull ? 0 : 18);
        await subject.archive.close();
      }
    },
  },
  {
    title: 'a damaged run is reported once, and a missing or old index is not',
    async run() {
      const subject = await fill(20, 2, () => 'a');
      const { disk } = subject;
      const listReported = async (): Promise<string[]> => {
        const paths: string[] = [];
        await subject.restart();
        subject.archive.listener = { indexDamaged: path => paths.push(path) };
        await Promise.all(times(30, () => subject.check({ stream: 'a' }, 100)));
        await subject.archive.indexAhead();
        return paths;
      };
      const [header = '', page = '', missing = ''] = subject.archive.files
        .slice(16)
        .map(({ path }) => toIndexPath(path));
      const [merged = ''] = subject.mergedRunPaths;
      disk.overwrite(header, disk.content(header).fill(1, 100, 101));
      for (const path of [page, merged]) disk.overwrite(path, disk.content(path).fill(1, 2100));
      disk.remove(missing);
      const reported = await listReported();
      assert.deepEqual(
        [reported.length, new Set(reported.map(toPosixPath))],
        [3, new Set([header, page, merged].map(toPosixPath))],
      );
      await subject.restartAfterUpgrade();
      assert.deepEqual(await listReported(), []);
      await subject.archive.close();
    },
  },
  {
    title: 'a damaged batch fails only the reads that reach it through a merged run',
    async run() {
      const subject = await fill(16, 2, at => `s/${at % 2}`);
      const { path, lastSeq } = subject.archive.files[5] ?? assert.fail();
      const content = subject.disk.content(path);
      subject.disk.overwrite(path, content.fill('y', content.length - 9, content.length - 8));
      await assert.rejects(subject.check({ stream: 's/1' }, 100), /damaged at journal entry 12/);
      assert.deepEqual(subject.archive.findMissing(), [{ firstSeq: lastSeq, lastSeq }]);
      await subject.check({ stream: 's/0' }, 100);
      await subject.check({ stream: 's/1' }, 5);
      await subject.archive.close();
    },
  },
];

function failToCreate({ disk }: IndexedArchive): IndexedArchive['disk']['openLogFile'] {
  const open = disk.openLogFile.bind(disk);
  const error = Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
  return path => (disk.paths().includes(toPosixPath(path)) ? open(path) : Promise.reject(error));
}
