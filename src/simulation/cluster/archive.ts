import { ReaderHolds } from '../../common/collections/reader-holds.ts';
import type { BatchSelection } from '../../common/journal-filter.ts';
import { type BatchChunk, takeChunk } from '../../formats/batch-chunks.ts';
import {
  type ArchivedBatch,
  type BatchExtent,
  type BatchTransform,
  estimateFrameBytes,
  isHole,
  isSelected,
  sliceBatch,
} from '../../formats/journal-batch.ts';
import type { Archive } from '../../host/core/environment.ts';

const endOf = ({ firstSeq, count }: ArchivedBatch): number => firstSeq + count;

/** An in-memory journal archive with atomic appends and no size limit. */
export class SimulatedArchive implements Archive {
  readonly corruptRanges = [];
  purgedTrim = 0;
  expiredBefore = 1;
  #batches: readonly ArchivedBatch[] = [];
  #droppedBefore = 1;
  #throughIndex = 0;
  readonly #holds = new ReaderHolds();

  /** All batches count as one file. */
  get files(): Archive['files'] {
    const { lastSeq } = this;
    const sizeBytes = this.#batches.reduce((sum, { data }) => sum + data.length, 0);
    return this.#batches.slice(0, 1).map(({ firstSeq }) => ({ firstSeq, lastSeq, sizeBytes }));
  }

  async *listExtents(): AsyncGenerator<readonly BatchExtent[]> {
    yield this.#batches
      .filter(batch => !isHole(batch))
      .map(batch => ({ ...batch, sizeBytes: estimateFrameBytes(batch.data.length, batch.stream) }));
  }

  get sizeBytes(): number {
    return this.#batches.reduce((sum, { data }) => sum + data.length, 0);
  }

  get firstSeq(): number | undefined {
    return this.lastSeq === 0 ? undefined : this.#droppedBefore;
  }

  get lastSeq(): number {
    const lastBatch = this.#batches.at(-1);
    return (lastBatch === undefined ? this.#droppedBefore : endOf(lastBatch)) - 1;
  }

  get throughIndex(): number {
    return this.#throughIndex;
  }

  async add(batches: AsyncIterable<ArchivedBatch>, throughIndex: number): Promise<void> {
    const addedBatches: ArchivedBatch[] = [];
    for await (const batch of batches) addedBatches.push(batch);
    this.#append(addedBatches, throughIndex);
  }

  expireBefore(seq: number): void {
    this.expiredBefore = Math.max(this.expiredBefore, seq);
  }

  drop(): Promise<void> {
    this.#dropBefore(Math.min(this.expiredBefore, this.#holds.lowest));
    return Promise.resolve();
  }

  /** Does nothing, because `drop` leaves no dropped entries behind. */
  rewriteOldestFile(): Promise<void> {
    return Promise.resolve();
  }

  holdsEntriesBefore(seq: number): boolean {
    return (this.#batches[0]?.firstSeq ?? seq) < seq;
  }

  /** Always throws, because simulated faults must never lose unarchived entries. */
  skip(): Promise<void> {
    throw new Error('the simulated log lost entries that were not yet archived');
  }

  hold(fromSeq: number): () => void {
    return this.#holds.add(fromSeq);
  }

  watchHolds(): () => boolean {
    return this.#holds.watch();
  }

  async rewrite(seq: number, transform: BatchTransform): Promise<void> {
    const original = this.#batches;
    const copy: ArchivedBatch[] = [];
    for await (const batch of transform(this.read(1))) copy.push(batch);
    // The real archive serializes its writes.
    if (this.#batches !== original) return this.rewrite(seq, transform);
    this.#batches = copy;
  }

  setPurgedTrim(number: number): Promise<void> {
    this.purgedTrim = number;
    return Promise.resolve();
  }

  async *read(from: number): AsyncGenerator<ArchivedBatch> {
    for (const batch of this.#batches) if (endOf(batch) > from) yield batch;
  }

  select(selection: BatchSelection, count: number): Promise<BatchChunk> {
    const found = this.#batches
      .filter(batch => isSelected(selection, batch))
      .map(batch => ({ ...batch, sizeBytes: batch.data.length }));
    if (selection.isDescending) found.reverse();
    const { places: batches, rest } = takeChunk(found, selection, count, selection);
    return Promise.resolve({ batches, rest });
  }

  clear(): void {
    this.#batches = [];
    this.#droppedBefore = 1;
    this.expiredBefore = 1;
    this.purgedTrim = 0;
    this.#throughIndex = 0;
  }

  /** Returns an independent copy of the current contents. */
  copy(): SimulatedArchive {
    const copy = new SimulatedArchive();
    copy.copyFrom(this, this.#throughIndex);
    copy.#dropBefore(this.#droppedBefore);
    return copy;
  }

  /** Copies the missing batches from another server's archive, up to `throughIndex`. */
  copyFrom(other: SimulatedArchive, throughIndex: number): void {
    if (other.#droppedBefore > this.lastSeq + 1) this.#dropBefore(other.#droppedBefore);
    this.#append(
      other.#batches.filter(({ index }) => index <= throughIndex),
      throughIndex,
    );
  }

  #dropBefore(seq: number): void {
    if (seq <= this.#droppedBefore) return;
    this.#droppedBefore = seq;
    this.#batches = selectFrom(this.#batches, seq);
  }

  #append(addedBatches: readonly ArchivedBatch[], throughIndex: number): void {
    if (throughIndex <= this.#throughIndex) return;
    this.#batches = [...this.#batches, ...selectFrom(addedBatches, this.lastSeq + 1)];
    this.#throughIndex = throughIndex;
  }
}

const selectFrom = (batches: readonly ArchivedBatch[], seq: number): ArchivedBatch[] =>
  batches.filter(batch => endOf(batch) > seq).map(batch => sliceBatch(batch, seq));
