import { murmur3 } from '../../common/codec/murmur3.ts';

/** The location of a batch of journal entries in the journal and in the Raft log. */
export type JournalBatch = {
  /**
   * Sequence number of the batch's first entry. Journal entries are numbered from 1 without gaps.
   */
  readonly first: number;
  readonly last: number;
  /** Term of the log entry that contains the batch. */
  readonly term: number;
  readonly index: number;
};

/** The hash of a batch ID. The ID itself is not stored. */
export type BatchIdHash = ReturnType<typeof murmur3>;
export type BatchRow = { readonly id: BatchIdHash; readonly batch: JournalBatch };

const rowsMin = 1024;
const idWords = 4;
const numbersPerRow = 4;
/** A hash slot holds a batch's ring buffer offset plus one, so 0 marks an empty slot. */
const emptySlot = 0;
/** Keeps the load factor at or below 0.5, so most lookups need one probe. */
const slotsPerRow = 2;

/**
 * A hash table of recent batches by ID, stored in typed arrays at 56 bytes per batch. A Map of
 * objects would cost as much in garbage collection as the rest of a put.
 *
 * A reused ID maps to its newest batch. The older row stays in the ring buffer, so that a replica
 * restored from a snapshot evicts the same rows at the same time.
 */
export class BatchTable {
  readonly #rowsMax: number;
  #ids = new Uint32Array(idWords * rowsMin);
  #numbers = new Float64Array(numbersPerRow * rowsMin);
  #slots = new Uint32Array(slotsPerRow * rowsMin);
  /**
   * Running numbers of the oldest batch and of the next batch to add. A batch's offset in the ring
   * buffer is its number modulo the capacity, a power of two.
   */
  #oldest = 0;
  #next = 0;

  constructor(rowsMax: number) {
    this.#rowsMax = rowsMax;
  }

  get size(): number {
    return this.#next - this.#oldest;
  }

  get(batchId: string): JournalBatch | undefined {
    const offset = this.#slots[this.#findSlot(murmur3(batchId))] ?? emptySlot;
    return offset === emptySlot ? undefined : batchAt(this.#numbers, offset - 1);
  }

  set(batchId: string, batch: JournalBatch): void {
    this.add(murmur3(batchId), batch);
  }

  add(id: BatchIdHash, { first, last, term, index }: JournalBatch): void {
    if (this.size === this.#rowsMax) this.#dropOldest();
    if (this.size === this.#capacity) this.#grow();
    const offset = this.#toOffset(this.#next);
    this.#next += 1;
    const ids = this.#ids;
    const idOffset = idWords * offset;
    ids[idOffset] = id[0];
    ids[idOffset + 1] = id[1];
    ids[idOffset + 2] = id[2];
    ids[idOffset + 3] = id[3];
    const numbers = this.#numbers;
    const at = numbersPerRow * offset;
    numbers[at] = first;
    numbers[at + 1] = last;
    numbers[at + 2] = term;
    numbers[at + 3] = index;
    this.#slots[this.#findSlot(id)] = offset + 1;
  }

  /** Returns a copy of all batch records for a snapshot, oldest first. */
  capture(): Iterable<BatchRow> {
    const [ids, numbers, capacity] = [this.#ids.slice(), this.#numbers.slice(), this.#capacity];
    const [oldest, next] = [this.#oldest, this.#next];
    return (function* rows(): Generator<BatchRow> {
      for (let row = oldest; row < next; row += 1) {
        const offset = row % capacity;
        yield { id: idAt(ids, offset), batch: batchAt(numbers, offset) };
      }
    })();
  }

  get #capacity(): number {
    return this.#ids.length / idWords;
  }

  #toOffset(row: number): number {
    return row % this.#capacity;
  }

  /** Returns the slot that holds the ID, or the empty slot for inserting it (linear probing). */
  #findSlot(id: BatchIdHash): number {
    const mask = this.#slots.length - 1;
    for (let slot = id[0] & mask; ; slot = (slot + 1) & mask) {
      const offset = this.#slots[slot] ?? emptySlot;
      if (offset === emptySlot || isIdAt(this.#ids, offset - 1, id)) return slot;
    }
  }

  #dropOldest(): void {
    const offset = this.#toOffset(this.#oldest);
    const slot = this.#findSlot(idAt(this.#ids, offset));
    this.#oldest += 1;
    // If the slot points elsewhere, a newer batch has reused the ID.
    if (this.#slots[slot] === offset + 1) this.#clearSlot(slot);
  }

  /** Clears a slot by backward-shift deletion, which keeps probe sequences intact. */
  #clearSlot(emptied: number): void {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let gap = emptied;
    for (let slot = (gap + 1) & mask; ; slot = (slot + 1) & mask) {
      const next = slots[slot] ?? emptySlot;
      if (next === emptySlot) break;
      const home = (this.#ids[idWords * (next - 1)] ?? 0) & mask;
      // An entry stays in place unless its probe sequence crosses the gap.
      if (((slot - home) & mask) < ((slot - gap) & mask)) continue;
      slots[gap] = next;
      gap = slot;
    }
    slots[gap] = emptySlot;
  }

  #grow(): void {
    const rows = this.capture();
    const capacity = 2 * this.#capacity;
    this.#ids = new Uint32Array(idWords * capacity);
    this.#numbers = new Float64Array(numbersPerRow * capacity);
    this.#slots = new Uint32Array(slotsPerRow * capacity);
    [this.#oldest, this.#next] = [0, 0];
    for (const { id, batch } of rows) this.add(id, batch);
  }
}

const idAt = (ids: Uint32Array, offset: number): BatchIdHash => [
  ids[idWords * offset] ?? 0,
  ids[idWords * offset + 1] ?? 0,
  ids[idWords * offset + 2] ?? 0,
  ids[idWords * offset + 3] ?? 0,
];

const isIdAt = (ids: Uint32Array, offset: number, id: BatchIdHash): boolean =>
  ids[idWords * offset] === id[0] &&
  ids[idWords * offset + 1] === id[1] &&
  ids[idWords * offset + 2] === id[2] &&
  ids[idWords * offset + 3] === id[3];

const batchAt = (numbers: Float64Array, offset: number): JournalBatch => ({
  first: numbers[numbersPerRow * offset] ?? 0,
  last: numbers[numbersPerRow * offset + 1] ?? 0,
  term: numbers[numbersPerRow * offset + 2] ?? 0,
  index: numbers[numbersPerRow * offset + 3] ?? 0,
});
