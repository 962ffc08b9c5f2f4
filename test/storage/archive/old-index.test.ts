import { mkdtempSync, readdirSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import test from 'ava';
import { rm } from '../../../src/common/platform/held-files.ts';
import { readChunks } from '../../../src/formats/batch-chunks.ts';
import { type ArchivedBatch, isSelected } from '../../../src/formats/journal-batch.ts';
import { isIndexName, toIndexPath } from '../../../src/storage/archive/archive-file.ts';
import { JournalArchive } from '../../../src/storage/archive/journal-archive.ts';
import { nodeFileSystem } from '../../../src/storage/fs/file-system.ts';
import { ReleaseFiles } from '../../compatibility/release-files.ts';

for (const version of ['0.7.0', '0.8.0']) {
  test(`reads replace the indexes that ${version} wrote`, async t => {
    const root = mkdtempSync(join(tmpdir(), 'old-index-'));
    t.teardown(() => rm(root, { recursive: true }));
    new ReleaseFiles(version).unpackDataDirectory(root);
    const name = readdirSync(root, { recursive: true, encoding: 'utf8' }).find(isIndexName) ?? '';
    const archive = new JournalArchive(nodeFileSystem, dirname(join(root, name)));
    t.teardown(() => archive.close());
    const readIndexes = (): Buffer[] =>
      archive.files.map(({ path }) => readFileSync(toIndexPath(path)));
    t.true(readIndexes().every(content => content.indexOf('GRAFTIX1') === 0));

    const all: ArchivedBatch[] = [];
    for await (const batch of archive.read(1)) all.push(batch);
    const streams = all.flatMap(({ stream }) => stream ?? []);
    t.true(streams.length > 0);
    const filters = streams.flatMap(stream => [{ stream }, { prefix: stream.slice(0, 2) }]);
    const checkReads = async (): Promise<void> => {
      for (const filter of [{}, ...filters]) {
        const selection = { firstSeq: archive.firstSeq ?? 1, lastSeq: archive.lastSeq, ...filter };
        const found: ArchivedBatch[] = [];
        for await (const batches of readChunks(selection, 1, archive.select))
          found.push(...batches);
        const expected = all.filter(batch => isSelected(selection, batch));
        t.deepEqual(found, expected);
      }
    };
    await checkReads();
    await archive.indexAhead();
    await checkReads();
    t.true(readIndexes().every(content => content.indexOf('GRAFTIX2') === 0));
  });
}
