import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import type { Archive } from '../../host/core/environment.ts';

/** An in-memory journal archive with atomic appends and unlimited retention. */
export class SimulatedArchive implements Archive {
  #batches: readonly ArchivedBatch[] = [];
  #throughIndex = 0;

  get firstSeq(): number | undefined {
    return this.#batches[0]?.firstSeq;
  }

  get lastSeq(): number {
    const lastBatch = this.#batches.at(-1);
    return lastBatch === undefined ? 0 : lastBatch.firstSeq + lastBatch.count - 1;
  }

  get throughIndex(): number {
    return this.#throughIndex;
  }

  async add(batches: AsyncIterable<ArchivedBatch>, throughIndex: number): Promise<void> {
    const addedBatches: ArchivedBatch[] = [];
    for await (const batch of batches) addedBatches.push(batch);
    this.#append(addedBatches, throughIndex);
  }

  drop(): Promise<void> {
    return Promise.resolve();
  }

  /** Always throws, because simulated faults must never lose unarchived entries. */
  skip(): Promise<void> {
    throw new Error('the simulated log lost entries that were not yet archived');
  }

  /** Does nothing, because this archive never deletes batches. */
  hold(): () => void {
    return () => undefined;
  }

  async *read(from: number): AsyncGenerator<ArchivedBatch> {
    for (const batch of this.#batches) if (batch.firstSeq + batch.count > from) yield batch;
  }

  clear(): void {
    this.#batches = [];
    this.#throughIndex = 0;
  }

  /** Returns an independent copy of the current contents. */
  copy(): SimulatedArchive {
    const copy = new SimulatedArchive();
    copy.#append(this.#batches, this.#throughIndex);
    return copy;
  }

  /** Copies the missing batches from another server's archive, up to `throughIndex`. */
  copyFrom(other: SimulatedArchive, throughIndex: number): void {
    const isMissing = ({ index, firstSeq }: ArchivedBatch): boolean =>
      firstSeq > this.lastSeq && index <= throughIndex;
    this.#append(other.#batches.filter(isMissing), throughIndex);
  }

  #append(addedBatches: readonly ArchivedBatch[], throughIndex: number): void {
    if (throughIndex <= this.#throughIndex) return;
    this.#batches = [...this.#batches, ...addedBatches];
    this.#throughIndex = throughIndex;
  }
}
