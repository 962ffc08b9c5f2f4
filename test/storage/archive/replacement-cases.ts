import assert from 'node:assert/strict';
import type { ArchivedBatch } from '../../../src/formats/journal-batch.ts';
import { temporaryName } from '../../../src/storage/archive/archive-writer.ts';
import type { JournalArchive } from '../../../src/storage/archive/journal-archive.ts';
import { toAsync } from './archive-corruption.ts';
import { floorAt } from './floors.ts';
import { IndexedArchive, times } from './indexed-archive.ts';

/*
 * The repair of a diverged server replaces its whole archive. Other writers see a gap meanwhile, and
 * their writes run after the replacement.
 */

const gap = { firstSeq: 1, lastSeq: 5, throughIndex: 5 };

const writes: Record<
  string,
  (archive: JournalArchive, batches: AsyncIterable<ArchivedBatch>) => Promise<void>
> = {
  fill: async (archive, batches) =>
    assert.equal(await archive.mender.fill(await Array.fromAsync(batches)), false),
  receive: (archive, batches) => archive.receive({ ...gap, batches, floor: floorAt(1) }),
  add: (archive, batches) => archive.add(batches, gap.throughIndex),
};

async function* interrupt(batches: readonly ArchivedBatch[]): AsyncGenerator<ArchivedBatch> {
  yield* batches;
  throw new Error('interrupted');
}

const overlapCases = Object.entries(writes).flatMap(([name, write]) =>
  [false, true].map(isInterrupted => ({
    title: `${name} stores no entry twice after ${isInterrupted ? 'an interrupted' : 'a complete'} replacement of the archive`,
    async run(): Promise<void> {
      const subject = await IndexedArchive.create();
      const { archive, batches } = subject;
      const addFile = () => subject.addFile(times(5, () => ({ stream: 'orders/1' })));
      await addFile();
      await addFile();
      const download = isInterrupted ? interrupt(batches) : toAsync(batches);
      const replacement = archive.receive({
        batches: download,
        throughIndex: 10,
        lastSeq: 10,
        floor: floorAt(1),
        replacesAll: true,
      });
      await Promise.all([
        isInterrupted ? assert.rejects(replacement, /interrupted/) : replacement,
        write(archive, toAsync(batches.slice(0, gap.lastSeq))),
      ]);
      await archive.add(toAsync(batches), 10);
      await addFile();
      assert.deepEqual(
        archive.files.flatMap(({ firstSeq, lastSeq }) =>
          times(lastSeq - firstSeq + 1, at => firstSeq + at),
        ),
        times(15, at => at + 1),
      );
      for (const { firstSeq } of batches) await subject.check({ firstSeq }, 15);
    },
  })),
);

const brokenDownloadCase = {
  title: 'a broken download keeps its whole log entries, and the next one continues after them',
  async run(): Promise<void> {
    const subject = await IndexedArchive.create();
    const { archive } = subject;
    // Each log entry has two batches. Nothing shows that the third is complete when the source fails.
    const batches = times(10, at => ({
      ...{ index: (at >> 1) + 1, term: 1, wallMs: 1, firstSeq: at + 1, count: 1 },
      data: Buffer.from(`[${at}]`),
    }));
    const journal = { throughIndex: 5, lastSeq: 10, floor: floorAt(1) };
    const download = interrupt(batches.slice(0, 6));
    await assert.rejects(archive.receive({ ...journal, batches: download }), /^Error: interrupted/);
    assert.deepEqual([archive.lastSeq, archive.throughIndex], [4, 2]);
    assert.ok(!subject.disk.paths().some(path => path.endsWith(temporaryName)));
    await archive.receive({ ...journal, batches: toAsync(batches.slice(4)) });
    const seqs: number[] = [];
    for await (const { firstSeq } of archive.read(1)) seqs.push(firstSeq);
    assert.deepEqual(
      seqs,
      times(10, at => at + 1),
    );
  },
};

export const replacementCases = [...overlapCases, brokenDownloadCase];
