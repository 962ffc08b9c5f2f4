import { assert } from '../../common/assert.ts';
import { murmur3 } from '../../common/codec/murmur3.ts';

/*
 * Compact storage for idempotency records. Each holds hashes of the key and of the request, the log
 * position of the write, and its result. Records are grouped into pages of typed arrays, so a
 * million records add little garbage collection work. Written data never changes, so a snapshot can
 * reference the arrays without copying them.
 */

/**
 * Record layout in 32-bit words: key hash (4), request hash (2), result offset and length, then the
 * log index and time relative to the page's.
 */
const recordLayout = { key: 0, use: 4, answer: 6, resultBytes: 7, index: 8, at: 9, size: 10 };
export const recordBytes = 4 * recordLayout.size;
/** Approximate size of a record and its hash slots, excluding its result. */
export const bytesPerRecord = 50;

/**
 * Maximum records per page. A record's offset has 10 bits, and the highest value is unused so that
 * no record's address equals `emptySlot`.
 */
const pageMaxRecords = 1023;
const offsetBits = 10;
const pageNumberMask = 2 ** (32 - offsetBits) - 1;
const emptySlot = 0xffffffff;
const shardCount = 256;
const initialSlotCount = 8;
const resultBufferMinBytes = 256;
/**
 * A page is closed once its results reach this size. Pages are freed whole, so without the limit a
 * thousand 64 KiB results would stay in memory until the last one expired, and would form a single
 * 64 MB snapshot record.
 */
const resultsPerPageMaxBytes = 64 * 1024;

/**
 * A block of consecutive idempotency records. Each record's log index and time are stored as
 * offsets from the page's base index and time.
 */
export type IdempotencyPage = {
  readonly term: number;
  readonly index: number;
  readonly atMs: number;
  /** Records before this offset have been evicted. */
  from: number;
  count: number;
  records: Uint32Array;
  /** The encoded results of the records. */
  answers: Uint8Array;
  answersBytes: number;
};

/** The log position and time of a write, and its encoded result. */
export type IdempotencyRecord = {
  readonly term: number;
  readonly index: number;
  readonly atMs: number;
  /** Empty if the result was erased. */
  readonly encodedResult: Uint8Array;
};
export type IdempotencyMatch = IdempotencyRecord & {
  /** Whether the stored fingerprint matches that of the current request. */
  readonly isSame: boolean;
};

type Hash = ReturnType<typeof murmur3>;
type Shard = { slots: Uint32Array; count: number };

/** A hash table of idempotency records that also keeps them in log order, oldest first. */
export class IdempotencyTable {
  /** Number of the oldest retained page. Page numbers only increase. */
  #firstPageNumber = 0;
  readonly #pages: IdempotencyPage[] = [];
  readonly #shards: (Shard | undefined)[] = Array.from({ length: shardCount });
  #size = 0;
  #resultsBytes = 0;

  get size(): number {
    return this.#size;
  }

  get sizeBytes(): number {
    return this.#size * bytesPerRecord + this.#resultsBytes;
  }

  /** Log time of the oldest record. */
  get oldestAtMs(): number | undefined {
    const [page] = this.#pages;
    return page === undefined ? undefined : page.atMs + readWord(page, page.from, recordLayout.at);
  }

  /** Looks up a key's record and compares its fingerprint. */
  find(key: string, fingerprint: string): IdempotencyMatch | undefined {
    const hash = murmur3(key);
    const shard = this.#shards[hash[0] % shardCount];
    if (shard === undefined) return undefined;
    const mask = shard.slots.length - 1;
    for (let slot = hash[1] & mask; ; slot = (slot + 1) & mask) {
      const address = shard.slots[slot] ?? emptySlot;
      if (address === emptySlot) return undefined;
      const { page, offset } = this.#resolveAddress(address);
      if (matchesKey(page, offset, hash)) return readRecord(page, offset, fingerprint);
    }
  }

  /** Adds a record. The key must not be in the table. */
  add(key: string, fingerprint: string, record: IdempotencyRecord): void {
    const [hash1, hash2] = murmur3(fingerprint);
    this.addHashed(murmur3(key), [hash1, hash2], record);
  }

  /** Like `add`, for a key and a fingerprint that are already hashed. */
  addHashed(key: Hash, requestHash: readonly [number, number], record: IdempotencyRecord): void {
    const page = this.#getAppendPage(record);
    const offset = page.count;
    if (offset * recordLayout.size === page.records.length) growPage(page);
    page.count += 1;
    const { records } = page;
    const recordStart = offset * recordLayout.size;
    // Assign word by word, because `TypedArray.set` from an array would double the cost.
    const [key1, key2, key3, key4] = key;
    records[recordStart + recordLayout.key] = key1;
    records[recordStart + recordLayout.key + 1] = key2;
    records[recordStart + recordLayout.key + 2] = key3;
    records[recordStart + recordLayout.key + 3] = key4;
    const [hash1, hash2] = requestHash;
    records[recordStart + recordLayout.use] = hash1;
    records[recordStart + recordLayout.use + 1] = hash2;
    records[recordStart + recordLayout.answer] = page.answersBytes;
    records[recordStart + recordLayout.resultBytes] = record.encodedResult.length;
    records[recordStart + recordLayout.index] = record.index - page.index;
    records[recordStart + recordLayout.at] = record.atMs - page.atMs;
    appendResult(page, record.encodedResult);
    this.#resultsBytes += record.encodedResult.length;
    this.#addSlot(this.#firstPageNumber + this.#pages.length - 1, offset);
  }

  dropOldest(): void {
    const [page] = this.#pages;
    if (page === undefined) return;
    this.#removeOldestSlot(page);
    this.#resultsBytes -= readWord(page, page.from, recordLayout.resultBytes);
    page.from += 1;
    if (page.from < page.count) return;
    this.#pages.shift();
    this.#firstPageNumber += 1;
  }

  /**
   * Empties the selected results, and removes those of evicted records. The pages get new arrays,
   * because a snapshot in progress may still be reading the old ones.
   */
  eraseResults(isSelected: (encodedResult: Uint8Array) => boolean): void {
    this.#resultsBytes = 0;
    for (const page of this.#pages) {
      const { answers } = page;
      page.records = page.records.slice().fill(0, 0, page.from * recordLayout.size);
      page.answers = new Uint8Array(resultBufferMinBytes);
      page.answersBytes = 0;
      for (let offset = page.from; offset < page.count; offset += 1) {
        const start = readWord(page, offset, recordLayout.answer);
        const end = start + readWord(page, offset, recordLayout.resultBytes);
        const isKept = end > start && !isSelected(answers.subarray(start, end));
        const result = answers.subarray(start, isKept ? end : start);
        page.records[offset * recordLayout.size + recordLayout.answer] = page.answersBytes;
        page.records[offset * recordLayout.size + recordLayout.resultBytes] = result.length;
        appendResult(page, result);
      }
      this.#resultsBytes += page.answersBytes;
    }
  }

  /** Returns a point-in-time view of the pages. */
  capture(): readonly IdempotencyPage[] {
    return this.#pages.map(page => ({ ...page }));
  }

  /** Appends a page from a snapshot. */
  restore(page: IdempotencyPage): void {
    this.#pages.push(page);
    this.#resultsBytes += page.answersBytes - readWord(page, page.from, recordLayout.answer);
    const pageNumber = this.#firstPageNumber + this.#pages.length - 1;
    for (let offset = page.from; offset < page.count; offset += 1)
      this.#addSlot(pageNumber, offset);
  }

  #resolveAddress(address: number): { readonly page: IdempotencyPage; readonly offset: number } {
    const pageIndex = ((address >>> offsetBits) - this.#firstPageNumber) & pageNumberMask;
    const page = this.#pages[pageIndex];
    assert(page !== undefined, 'a hash slot must point to a retained record');
    return { page, offset: address & pageMaxRecords };
  }

  /**
   * Returns the page to append the record to: the last page, or a new one if the last is full or
   * cannot encode the record's term, index or time.
   */
  #getAppendPage({ term, index, atMs }: IdempotencyRecord): IdempotencyPage {
    const lastPage = this.#pages.at(-1);
    const fitsInWord = (number: number): boolean => number >= 0 && number < emptySlot;
    if (
      lastPage !== undefined &&
      lastPage.count < pageMaxRecords &&
      lastPage.answersBytes < resultsPerPageMaxBytes &&
      lastPage.term === term &&
      fitsInWord(index - lastPage.index) &&
      fitsInWord(atMs - lastPage.atMs)
    ) {
      return lastPage;
    }
    const page = {
      term,
      index,
      atMs,
      from: 0,
      count: 0,
      records: new Uint32Array(initialSlotCount * recordLayout.size),
      answers: new Uint8Array(resultBufferMinBytes),
      answersBytes: 0,
    };
    this.#pages.push(page);
    return page;
  }

  #addSlot(pageNumber: number, offset: number): void {
    this.#size += 1;
    const address = toAddress(pageNumber, offset);
    const { page } = this.#resolveAddress(address);
    const shardIndex = readWord(page, offset, recordLayout.key) % shardCount;
    const shard = this.#shards[shardIndex] ?? { slots: createSlots(initialSlotCount), count: 0 };
    this.#shards[shardIndex] = shard;
    shard.count += 1;
    if (shard.count > 0.7 * shard.slots.length) this.#rehash(shard);
    this.#insertSlot(shard.slots, address);
  }

  #rehash(shard: Shard): void {
    const slots = createSlots(2 * shard.slots.length);
    for (const address of shard.slots) if (address !== emptySlot) this.#insertSlot(slots, address);
    shard.slots = slots;
  }

  #insertSlot(slots: Uint32Array, address: number): void {
    let slot = this.#getSlotHash(address) & (slots.length - 1);
    while (slots[slot] !== emptySlot) slot = (slot + 1) & (slots.length - 1);
    slots[slot] = address;
  }

  #getSlotHash(address: number): number {
    const { page, offset } = this.#resolveAddress(address);
    return readWord(page, offset, recordLayout.key + 1);
  }

  /** Clears the oldest record's slot by backward-shift deletion. */
  #removeOldestSlot(page: IdempotencyPage): void {
    const shard = this.#shards[readWord(page, page.from, recordLayout.key) % shardCount];
    assert(shard !== undefined, 'every record must have a hash slot');
    const { slots } = shard;
    const mask = slots.length - 1;
    const address = toAddress(this.#firstPageNumber, page.from);
    let vacantSlot = this.#getSlotHash(address) & mask;
    while (slots[vacantSlot] !== address) vacantSlot = (vacantSlot + 1) & mask;
    for (let slot = (vacantSlot + 1) & mask; ; slot = (slot + 1) & mask) {
      const nextAddress = slots[slot] ?? emptySlot;
      if (nextAddress === emptySlot) break;
      const homeSlot = this.#getSlotHash(nextAddress) & mask;
      // An entry stays in place unless its probe sequence crosses the gap.
      if (((slot - homeSlot) & mask) < ((slot - vacantSlot) & mask)) continue;
      slots[vacantSlot] = nextAddress;
      vacantSlot = slot;
    }
    slots[vacantSlot] = emptySlot;
    shard.count -= 1;
    this.#size -= 1;
  }
}

const createSlots = (count: number): Uint32Array => new Uint32Array(count).fill(emptySlot);

const toAddress = (pageNumber: number, offset: number): number =>
  (((pageNumber & pageNumberMask) << offsetBits) | offset) >>> 0;

const readWord = (page: IdempotencyPage, offset: number, word: number): number =>
  page.records[offset * recordLayout.size + word] ?? 0;

const matchesKey = (page: IdempotencyPage, offset: number, hash: Hash): boolean =>
  readWord(page, offset, recordLayout.key) === hash[0] &&
  readWord(page, offset, recordLayout.key + 1) === hash[1] &&
  readWord(page, offset, recordLayout.key + 2) === hash[2] &&
  readWord(page, offset, recordLayout.key + 3) === hash[3];

function growPage(page: IdempotencyPage): void {
  const recordCapacity = Math.min(pageMaxRecords, 2 * page.count);
  const records = new Uint32Array(recordCapacity * recordLayout.size);
  records.set(page.records);
  page.records = records;
}

/**
 * Appends an encoded result to the page. A full buffer is replaced by a larger copy, because a
 * snapshot in progress may still be reading the old one.
 */
function appendResult(page: IdempotencyPage, result: Uint8Array): void {
  const neededBytes = page.answersBytes + result.length;
  if (neededBytes > page.answers.length) {
    const largerBuffer = new Uint8Array(Math.max(neededBytes, 2 * page.answers.length));
    largerBuffer.set(page.answers);
    page.answers = largerBuffer;
  }
  page.answers.set(result, page.answersBytes);
  page.answersBytes = neededBytes;
}

function readRecord(page: IdempotencyPage, offset: number, fingerprint: string): IdempotencyMatch {
  const read = (word: number): number => readWord(page, offset, word);
  const [hash1, hash2] = murmur3(fingerprint);
  // A zero hash marks a migrated record with no fingerprint. Only the empty string also hashes to
  // 0.
  const isWildcard = read(recordLayout.use) === 0 && read(recordLayout.use + 1) === 0;
  const start = read(recordLayout.answer);
  return {
    term: page.term,
    index: page.index + read(recordLayout.index),
    atMs: page.atMs + read(recordLayout.at),
    encodedResult: page.answers.subarray(start, start + read(recordLayout.resultBytes)),
    isSame:
      isWildcard || (hash1 === read(recordLayout.use) && hash2 === read(recordLayout.use + 1)),
  };
}
