/** How many of the leader's latest batches are tracked. */
export const trackedBatchesMax = 8192;

/** A position in the ring, for one stage that all batches pass in log order. */
export type BatchCursor = { next: number };

/**
 * The times at which a leader appended its latest batches of entries. It is a ring of typed arrays,
 * so tracking a batch allocates nothing.
 */
export class BatchTimes {
  readonly #firstIndexes = new Float64Array(trackedBatchesMax);
  readonly #lastIndexes = new Float64Array(trackedBatchesMax);
  readonly #appendedAtMs = new Float64Array(trackedBatchesMax);
  /** Batches are numbered from 0. Those before `#start` have been cleared or overwritten. */
  #start = 0;
  #end = 0;

  /** Records a batch and returns its slot in the ring. */
  add(firstIndex: number, lastIndex: number, nowMs: number): number {
    const slot = this.#end % trackedBatchesMax;
    this.#firstIndexes[slot] = firstIndex;
    this.#lastIndexes[slot] = lastIndex;
    this.#appendedAtMs[slot] = nowMs;
    this.#end += 1;
    this.#start = Math.max(this.#start, this.#end - trackedBatchesMax);
    return slot;
  }

  clear(): void {
    this.#start = this.#end;
  }

  /**
   * Moves the cursor past its next batch, if that ends at or before `index`. Returns the batch's
   * slot, or -1.
   */
  pass(cursor: BatchCursor, index: number): number {
    const number = Math.max(cursor.next, this.#start);
    const slot = number % trackedBatchesMax;
    if (number >= this.#end || (this.#lastIndexes[slot] ?? 0) > index) return -1;
    cursor.next = number + 1;
    return slot;
  }

  ageMs(slot: number, nowMs: number): number {
    return nowMs - (this.#appendedAtMs[slot] ?? nowMs);
  }

  /** Returns the slot of the batch that holds an entry, or -1. */
  find(index: number): number {
    for (let number = this.#end - 1; number >= this.#start; number -= 1) {
      const slot = number % trackedBatchesMax;
      if (index < (this.#firstIndexes[slot] ?? 0)) continue;
      return index <= (this.#lastIndexes[slot] ?? 0) ? slot : -1;
    }
    return -1;
  }
}
