import { murmur3 } from '../../common/codec/murmur3.ts';

/** The location of a batch of journal entries in the journal and in the Raft log. */
export type JournalBatch = {
  /** Sequence number of the batch's first entry. */
  readonly first: number;
  readonly last: number;
  /** Term of the log entry that contains the batch. */
  readonly term: number;
  readonly index: number;
};

/** The hash of a batch ID. The ID itself is not stored. */
export type BatchIdHash = ReturnType<typeof murmur3>;
export type BatchRow = { readonly id: BatchIdHash; readonly batch: JournalBatch };

const initialCapacity = 1024;
const wordsPerIdHash = 4;
const fieldsPerRow = 4;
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
  #idHashes = new Uint32Array(wordsPerIdHash * initialCapacity);
  #batchFields = new Float64Array(fieldsPerRow * initialCapacity);
  #hashSlots = new Uint32Array(slotsPerRow * initialCapacity);
  /**
   * Running numbers of the oldest batch and of the next batch to add. A batch's offset in the ring
   * buffer is its number modulo the capacity, a power of two.
   */
  #oldestRow = 0;
  #nextRow = 0;

  constructor(rowsMax: number) {
    this.#rowsMax = rowsMax;
  }

  get size(): number {
    return this.#nextRow - this.#oldestRow;
  }

  get(batchId: string): JournalBatch | undefined {
    const offset = this.#hashSlots[this.#findSlot(murmur3(batchId))] ?? emptySlot;
    return offset === emptySlot ? undefined : readBatch(this.#batchFields, offset - 1);
  }

  set(batchId: string, batch: JournalBatch): void {
    this.add(murmur3(batchId), batch);
  }

  add(id: BatchIdHash, { first, last, term, index }: JournalBatch): void {
    if (this.size === this.#rowsMax) this.#dropOldest();
    if (this.size === this.#capacity) this.#grow();
    const offset = this.#toOffset(this.#nextRow);
    this.#nextRow += 1;
    const ids = this.#idHashes;
    const idOffset = wordsPerIdHash * offset;
    ids[idOffset] = id[0];
    ids[idOffset + 1] = id[1];
    ids[idOffset + 2] = id[2];
    ids[idOffset + 3] = id[3];
    const batchFields = this.#batchFields;
    const fieldOffset = fieldsPerRow * offset;
    batchFields[fieldOffset] = first;
    batchFields[fieldOffset + 1] = last;
    batchFields[fieldOffset + 2] = term;
    batchFields[fieldOffset + 3] = index;
    this.#hashSlots[this.#findSlot(id)] = offset + 1;
  }

  /** Returns a copy of all batch records for a snapshot, oldest first. */
  capture(): Iterable<BatchRow> {
    const [ids, batchFields, capacity] = [
      this.#idHashes.slice(),
      this.#batchFields.slice(),
      this.#capacity,
    ];
    const [oldestRow, endRow] = [this.#oldestRow, this.#nextRow];
    return (function* rows(): Generator<BatchRow> {
      for (let row = oldestRow; row < endRow; row += 1) {
        const offset = row % capacity;
        yield { id: readIdHash(ids, offset), batch: readBatch(batchFields, offset) };
      }
    })();
  }

  get #capacity(): number {
    return this.#idHashes.length / wordsPerIdHash;
  }

  #toOffset(row: number): number {
    return row % this.#capacity;
  }

  /** Returns the slot that holds the ID, or the empty slot for inserting it (linear probing). */
  #findSlot(id: BatchIdHash): number {
    const mask = this.#hashSlots.length - 1;
    for (let slot = id[0] & mask; ; slot = (slot + 1) & mask) {
      const offset = this.#hashSlots[slot] ?? emptySlot;
      if (offset === emptySlot || matchesIdHash(this.#idHashes, offset - 1, id)) return slot;
    }
  }

  #dropOldest(): void {
    const offset = this.#toOffset(this.#oldestRow);
    const slot = this.#findSlot(readIdHash(this.#idHashes, offset));
    this.#oldestRow += 1;
    // If the slot points elsewhere, a newer batch has reused the ID.
    if (this.#hashSlots[slot] === offset + 1) this.#clearSlot(slot);
  }

  /** Clears a slot by backward-shift deletion, which keeps probe sequences intact. */
  #clearSlot(slotToClear: number): void {
    const slots = this.#hashSlots;
    const mask = slots.length - 1;
    let vacantSlot = slotToClear;
    for (let slot = (vacantSlot + 1) & mask; ; slot = (slot + 1) & mask) {
      const slotValue = slots[slot] ?? emptySlot;
      if (slotValue === emptySlot) break;
      const homeSlot = (this.#idHashes[wordsPerIdHash * (slotValue - 1)] ?? 0) & mask;
      // An entry stays in place unless its probe sequence crosses the gap.
      if (((slot - homeSlot) & mask) < ((slot - vacantSlot) & mask)) continue;
      slots[vacantSlot] = slotValue;
      vacantSlot = slot;
    }
    slots[vacantSlot] = emptySlot;
  }

  #grow(): void {
    const rows = this.capture();
    const capacity = 2 * this.#capacity;
    this.#idHashes = new Uint32Array(wordsPerIdHash * capacity);
    this.#batchFields = new Float64Array(fieldsPerRow * capacity);
    this.#hashSlots = new Uint32Array(slotsPerRow * capacity);
    [this.#oldestRow, this.#nextRow] = [0, 0];
    for (const { id, batch } of rows) this.add(id, batch);
  }
}

const readIdHash = (ids: Uint32Array, offset: number): BatchIdHash => [
  ids[wordsPerIdHash * offset] ?? 0,
  ids[wordsPerIdHash * offset + 1] ?? 0,
  ids[wordsPerIdHash * offset + 2] ?? 0,
  ids[wordsPerIdHash * offset + 3] ?? 0,
];

const matchesIdHash = (ids: Uint32Array, offset: number, id: BatchIdHash): boolean =>
  ids[wordsPerIdHash * offset] === id[0] &&
  ids[wordsPerIdHash * offset + 1] === id[1] &&
  ids[wordsPerIdHash * offset + 2] === id[2] &&
  ids[wordsPerIdHash * offset + 3] === id[3];

const readBatch = (batchFields: Float64Array, offset: number): JournalBatch => ({
  first: batchFields[fieldsPerRow * offset] ?? 0,
  last: batchFields[fieldsPerRow * offset + 1] ?? 0,
  term: batchFields[fieldsPerRow * offset + 2] ?? 0,
  index: batchFields[fieldsPerRow * offset + 3] ?? 0,
});
