import assert from 'node:assert/strict';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import type { BatchSelection } from '../../../src/common/journal-filter.ts';
import { readChunks } from '../../../src/formats/batch-chunks.ts';
import type { HiddenEntryRemover } from '../../../src/formats/deletion.ts';
import { type ArchivedBatch, isSelected, toHole } from '../../../src/formats/journal-batch.ts';
import { SimulatedFileSystem } from '../../../src/simulation/cluster/file-system.ts';
import { toIndexPath } from '../../../src/storage/archive/archive-file.ts';
import type { JournalArchive } from '../../../src/storage/archive/journal-archive.ts';
import { decompressArchive } from '../../fixtures/archive-files.ts';
import { openArchive, toAsync } from './archive-corruption.ts';
import { floorAt } from './floors.ts';

export type NewBatch = Pick<ArchivedBatch, 'stream'> & {
  readonly count?: number;
  readonly wallMs?: number;
};

export const times = <Item>(count: number, create: (at: number) => Item): Item[] =>
  Array.from({ length: count }, (_, at) => create(at));

const filler = 'x'.repeat(170);

/** An archive on a simulated disk, and a list of its batches to scan. */
export class IndexedArchive {
  disk: SimulatedFileSystem;
  archive: JournalArchive;
  batches: ArchivedBatch[] = [];
  #level = 0;

  private constructor(disk: SimulatedFileSystem, archive: JournalArchive) {
    this.disk = disk;
    this.archive = archive;
  }

  static async create(): Promise<IndexedArchive> {
    const disk = new SimulatedFileSystem();
    return new IndexedArchive(disk, await openArchive(disk));
  }

  get runPaths(): string[] {
    return this.disk.paths().filter(path => path.endsWith('.idx'));
  }

  get mergedRunPaths(): string[] {
    const paths = new Set(this.disk.paths());
    return this.runPaths.filter(path => !paths.has(path.replace(/idx$/, 'jrn')));
  }

  /** Each batch has about 190 bytes. */
  async addFile(added: readonly NewBatch[]): Promise<void> {
    let nextSeq = this.archive.lastSeq + 1;
    const batches = added.map(({ stream, count = 1, wallMs = 1000 }): ArchivedBatch => {
      const firstSeq = nextSeq;
      nextSeq += count;
      const data = Buffer.from(`[{"${firstSeq}":"${filler}"}${',{}'.repeat(count - 1)}]`);
      const batch = { index: firstSeq, term: 1, wallMs, firstSeq, count, data };
      return stream === undefined ? batch : { ...batch, stream };
    });
    this.batches.push(...batches);
    await this.archive.add(toAsync(batches), nextSeq - 1);
  }

  /** Replaces the batches of a stream by holes, as a purge does. */
  async erase(stream: string): Promise<void> {
    const hide = (batch: ArchivedBatch): ArchivedBatch =>
      batch.stream === stream ? toHole(batch, batch.firstSeq, batch.firstSeq + batch.count) : batch;
    async function* removeStream(
      batches: AsyncIterable<ArchivedBatch>,
    ): AsyncIterable<ArchivedBatch> {
      for await (const batch of batches) yield hide(batch);
    }
    const erased = this.scan(this.toSelection({ stream }));
    for (const file of [...this.archive.files]) {
      if (!erased.some(batch => isSelected(file, batch))) continue;
      await this.archive.rewrite(file.lastSeq, removeStream as HiddenEntryRemover);
    }
    this.batches = this.batches.map(hide);
  }

  async dropOldestFile(): Promise<void> {
    const seq = (this.archive.files[0]?.lastSeq ?? 0) + 1;
    this.archive.expireBefore(floorAt(seq));
    await this.archive.drop();
    this.batches = this.batches.filter(({ firstSeq }) => firstSeq >= seq);
  }

  /** Opens the archive again, on `disk` if that is given. The caches are then empty. */
  async restart(disk = this.disk): Promise<void> {
    await this.archive.close();
    this.disk = disk;
    this.archive = await openArchive(disk);
    this.archive.adoptLevel(this.#level);
  }

  /** From now on, new files have blocks. */
  startCompressing(): void {
    this.#level = featureLevels.compressedArchive;
    this.archive.adoptLevel(this.#level);
  }

  /** Restarts with indexes of an earlier format. */
  async restartAfterUpgrade(): Promise<void> {
    await this.archive.close();
    for (const path of this.runPaths) this.disk.remove(path);
    for (const file of this.archive.files) {
      const index = await this.disk.openLogFile(toIndexPath(file.path));
      await index.write(Buffer.from('GRAFTIX1'.padEnd(100)), 0);
      await index.close();
    }
    await this.restart();
  }

  /** Fills in the range of all retained entries. */
  toSelection(selection: Partial<BatchSelection>): BatchSelection {
    return { firstSeq: this.archive.firstSeq ?? 1, lastSeq: this.archive.lastSeq, ...selection };
  }

  scan(selection: BatchSelection): ArchivedBatch[] {
    const batches = this.batches.filter(batch => isSelected(selection, batch));
    return selection.isDescending ? batches.reverse() : batches;
  }

  /** Asserts that the first `limit` batches equal those of a scan, and returns them. */
  async check(range: Partial<BatchSelection>, limit: number, label = ''): Promise<ArchivedBatch[]> {
    const selection = this.toSelection(range);
    const found: ArchivedBatch[] = [];
    await assert.doesNotReject(async () => {
      for await (const batches of readChunks(selection, limit, this.archive.select))
        if (found.push(...batches) >= limit) break;
    }, label);
    const describe = (batches: readonly ArchivedBatch[]): string[] =>
      batches
        .slice(0, limit)
        .map(({ firstSeq, stream, data }) => `${firstSeq} ${stream} ${data.toString()}`);
    const message = `${label} ${JSON.stringify(selection)}`;
    assert.deepEqual(describe(found), describe(this.scan(selection)), message);
    return found.slice(0, limit);
  }

  /** Returns the paths of the files that contain a text. */
  findText(text: string): string[] {
    return this.disk
      .paths()
      .filter(path => decompressArchive(path, this.disk.content(path)).includes(text));
  }
}
