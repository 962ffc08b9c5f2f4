import { hashOf } from '../../common/codec/murmur3.ts';

/** The location of a batch of journal entries in the journal and in the Raft log. */
export type PostedBatch = {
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
export type BatchId = ReturnType<typeof hashOf>;
export type BatchRow = { readonly id: BatchId; readonly batch: PostedBatch };

const rowsMin = 1024;
const idWords = 4;
const numbersPerRow = 4;
/** A hash slot holds a row's offset plus one, so 0 marks an empty slot. */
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
  /** Ring buffer bounds. A row's offset is its number modulo the capacity, a power of two. */
  #oldest = 0;
  #next = 0;

  constructor(rowsMax: number) {
    this.#rowsMax = rowsMax;
  }

  get size(): number {
    return this.#next - this.#oldest;
  }

  get(batchId: string): PostedBatch | undefined {
    const place = this.#slots[this.#slotOf(hashOf(batchId))] ?? emptySlot;
    return place === emptySlot ? undefined : batchAt(this.#numbers, place - 1);
  }

  set(batchId: string, batch: PostedBatch): void {
    this.add(hashOf(batchId), batch);
  }

  add(id: BatchId, { first, last, term, index }: PostedBatch): void {
    if (this.size === this.#rowsMax) this.#dropOldest();
    if (this.size === this.#capacity) this.#grow();
    const place = this.#placeOf(this.#next);
    this.#next += 1;
    const ids = this.#ids;
    const atId = idWords * place;
    ids[atId] = id[0];
    ids[atId + 1] = id[1];
    ids[atId + 2] = id[2];
    ids[atId + 3] = id[3];
    const numbers = this.#numbers;
    const at = numbersPerRow * place;
    numbers[at] = first;
    numbers[at + 1] = last;
    numbers[at + 2] = term;
    numbers[at + 3] = index;
    this.#slots[this.#slotOf(id)] = place + 1;
  }

  /** Returns a point-in-time copy of all rows, oldest first. */
  capture(): Iterable<BatchRow> {
    const [ids, numbers, capacity] = [this.#ids.slice(), this.#numbers.slice(), this.#capacity];
    const [oldest, next] = [this.#oldest, this.#next];
    return (function* rows(): Generator<BatchRow> {
      for (let row = oldest; row < next; row += 1) {
        const place = row % capacity;
        yield { id: idAt(ids, place), batch: batchAt(numbers, place) };
      }
    })();
  }

  get #capacity(): number {
    return this.#ids.length / idWords;
  }

  #placeOf(row: number): number {
    return row % this.#capacity;
  }

  /** Returns the slot that holds the ID, or the empty slot for inserting it (linear probing). */
  #slotOf(id: BatchId): number {
    const mask = this.#slots.length - 1;
    for (let slot = id[0] & mask; ; slot = (slot + 1) & mask) {
      const place = this.#slots[slot] ?? emptySlot;
      if (place === emptySlot || isIdAt(this.#ids, place - 1, id)) return slot;
    }
  }

  #dropOldest(): void {
    const place = this.#placeOf(this.#oldest);
    const slot = this.#slotOf(idAt(this.#ids, place));
    this.#oldest += 1;
    // If the slot points elsewhere, a newer batch has reused the ID.
    if (this.#slots[slot] === place + 1) this.#empty(slot);
  }

  /** Clears a slot by backward-shift deletion, which keeps probe sequences intact. */
  #empty(emptied: number): void {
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

const idAt = (ids: Uint32Array, place: number): BatchId => [
  ids[idWords * place] ?? 0,
  ids[idWords * place + 1] ?? 0,
  ids[idWords * place + 2] ?? 0,
  ids[idWords * place + 3] ?? 0,
];

const isIdAt = (ids: Uint32Array, place: number, id: BatchId): boolean =>
  ids[idWords * place] === id[0] &&
  ids[idWords * place + 1] === id[1] &&
  ids[idWords * place + 2] === id[2] &&
  ids[idWords * place + 3] === id[3];

const batchAt = (numbers: Float64Array, place: number): PostedBatch => ({
  first: numbers[numbersPerRow * place] ?? 0,
  last: numbers[numbersPerRow * place + 1] ?? 0,
  term: numbers[numbersPerRow * place + 2] ?? 0,
  index: numbers[numbersPerRow * place + 3] ?? 0,
});
