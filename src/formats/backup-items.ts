import { crc32 } from 'node:zlib';
import { asBuffer } from '../common/codec/byte-string.ts';
import type { SeqRange } from '../common/seq-range.ts';
import { mebibyte } from '../common/types.ts';
import { countKeysInRecord } from '../machines/runtime/encoding/snapshot-records.ts';
import { type ArchivedBatch, decodeBatch, encodeBatchHeader, isHole } from './journal-batch.ts';

/*
 * Backup items, as streamed over the network and stored in a backup file. An item is a state record,
 * a journal batch or a gap, split into chunks that fit in a message. Sender and receiver compute the
 * same totals and compare them, so an incomplete backup is always detected.
 */

export type BackupItem =
  | {
      readonly type: 'record';
      readonly bytes: Uint8Array;
      /** Number of key-value store keys in the record. */
      readonly keys: number;
    }
  | { readonly type: 'batch'; readonly batch: ArchivedBatch }
  | JournalGap;

/** Stands for journal entries that could not be read. Unlike a hole, it is not explained by the state. */
export type JournalGap = SeqRange & { readonly type: 'gap'; readonly reason: string };

/** A contiguous range of one item's bytes. */
export type BackupItemChunk = {
  readonly kind: BackupItem['type'];
  /** Zero-based index of the item in the stream or file. */
  readonly item: number;
  readonly offset: number;
  /** Size of the entire item, not of this chunk. */
  readonly sizeBytes: number;
  readonly data: Uint8Array;
};

const gapHeaderBytes = 16;
export const itemChunkMaxBytes = 256 * 1024;
/** Larger than any item a server can produce, so a larger declared size means corruption. */
const itemMaxBytes = 1024 * mebibyte;

/** Thrown when backup items are out of order or do not match the declared totals. */
export class CorruptBackupError extends Error {
  override readonly name = 'CorruptBackupError';
}

export function encodeItem(item: BackupItem): Buffer {
  if (item.type === 'record') return asBuffer(item.bytes);
  if (item.type === 'batch') return Buffer.concat([encodeBatchHeader(item.batch), item.batch.data]);
  const header = Buffer.alloc(gapHeaderBytes);
  header.writeDoubleLE(item.firstSeq, 0);
  header.writeDoubleLE(item.lastSeq, 8);
  return Buffer.concat([header, Buffer.from(item.reason)]);
}

export function decodeItem(kind: BackupItem['type'], bytes: Buffer): BackupItem {
  if (kind === 'record') return { type: 'record', bytes, keys: countKeysInRecord(bytes) };
  if (kind === 'batch') return { type: 'batch', batch: decodeBatch(bytes) };
  const [firstSeq, lastSeq] = [bytes.readDoubleLE(0), bytes.readDoubleLE(8)];
  return { type: 'gap', firstSeq, lastSeq, reason: bytes.toString('utf8', gapHeaderBytes) };
}

export function* splitIntoChunks(
  backupItem: BackupItem,
  itemIndex: number,
): Generator<BackupItemChunk> {
  const bytes = encodeItem(backupItem);
  const sizeBytes = bytes.length;
  let offset = 0;
  do {
    const data = bytes.subarray(offset, offset + itemChunkMaxBytes);
    yield { kind: backupItem.type, item: itemIndex, offset, sizeBytes, data };
    offset += data.length;
  } while (offset < sizeBytes);
}

/** Reassembles items from chunks. Throws a CorruptBackupError if a chunk is out of order. */
export class ChunkAssembler {
  #itemCount = 0;
  #kind: BackupItem['type'] | undefined;
  #sizeBytes = 0;
  #chunks: Uint8Array[] = [];
  #receivedBytes = 0;

  /** Returns the item if this chunk completes it. */
  add({ kind, item, offset, sizeBytes, data }: BackupItemChunk): BackupItem | undefined {
    if (offset === 0) this.#sizeBytes = sizeBytes;
    const isExpectedChunk =
      item === this.#itemCount &&
      offset === this.#receivedBytes &&
      sizeBytes === this.#sizeBytes &&
      sizeBytes <= itemMaxBytes &&
      (offset === 0 || kind === this.#kind) &&
      offset + data.length <= sizeBytes &&
      (data.length > 0 || sizeBytes === 0);
    if (!isExpectedChunk) {
      const expectedPosition = `byte ${this.#receivedBytes} of item ${this.#itemCount}`;
      throw new CorruptBackupError(
        `expected ${expectedPosition}, but found byte ${offset} of item ${item}`,
      );
    }
    this.#kind = kind;
    this.#chunks.push(data);
    this.#receivedBytes += data.length;
    if (this.#receivedBytes < sizeBytes) return undefined;
    const bytes = Buffer.concat(this.#chunks);
    this.#itemCount += 1;
    this.#chunks = [];
    this.#receivedBytes = 0;
    return decodeItem(kind, bytes);
  }

  /** True when no item is partially assembled. */
  get isIdle(): boolean {
    return this.#receivedBytes === 0;
  }
}

export type BackupTotals = {
  readonly records: number;
  readonly keys: number;
  readonly batches: number;
  readonly objects: number;
  readonly bytes: number;
  /** Sequence number of the first journal entry, or 0 if there are none. */
  readonly firstSeq: number;
  readonly lastSeq: number;
  /** CRC-32 of the concatenated bytes of all items. */
  readonly checksum: number;
};

/** Accumulates backup totals. Throws a CorruptBackupError unless batches and gaps are contiguous. */
export class BackupCounter {
  #totals: BackupTotals = {
    records: 0,
    keys: 0,
    batches: 0,
    objects: 0,
    bytes: 0,
    firstSeq: 0,
    lastSeq: 0,
    checksum: 0,
  };

  get totals(): BackupTotals {
    return this.#totals;
  }

  add(backupItem: BackupItem): void {
    const bytes = encodeItem(backupItem);
    const { records, keys, bytes: previousBytes, checksum } = this.#totals;
    this.#totals = {
      ...this.#totals,
      bytes: previousBytes + bytes.length,
      checksum: crc32(bytes, checksum),
    };
    if (backupItem.type === 'batch') this.#addBatch(backupItem.batch);
    else if (backupItem.type === 'gap') {
      const { firstSeq, lastSeq } = backupItem;
      this.#addBatch({ firstSeq, count: lastSeq - firstSeq + 1 });
    } else {
      this.#totals = { ...this.#totals, records: records + 1, keys: keys + backupItem.keys };
    }
  }

  #addBatch({ firstSeq, count }: Pick<ArchivedBatch, 'firstSeq' | 'count'>): void {
    const { batches, objects, firstSeq: backupFirstSeq, lastSeq } = this.#totals;
    if (batches > 0 && firstSeq !== lastSeq + 1) {
      throw new CorruptBackupError(`expected journal entry ${lastSeq + 1}, but found ${firstSeq}`);
    }
    this.#totals = {
      ...this.#totals,
      batches: batches + 1,
      objects: objects + count,
      firstSeq: batches === 0 ? firstSeq : backupFirstSeq,
      lastSeq: firstSeq + count - 1,
    };
  }
}

/** Throws a CorruptBackupError that names the first total that differs. */
export function assertTotalsMatch(actual: BackupTotals, expected: BackupTotals): void {
  for (const name of Object.keys(actual) as (keyof BackupTotals)[]) {
    if (actual[name] === expected[name]) continue;
    throw new CorruptBackupError(
      `expected ${name} to be ${expected[name]}, but found ${actual[name]}`,
    );
  }
}

/** Throws a CorruptBackupError unless the keys and journal entries match the backup header. */
export function assertBackupComplete(
  { keys, batches, firstSeq, lastSeq }: BackupTotals,
  header: { readonly keys: number; readonly firstSeq: number; readonly lastSeq: number },
): void {
  if (keys !== header.keys) {
    throw new CorruptBackupError(`expected ${header.keys} keys, but found ${keys}`);
  }
  if (header.lastSeq < header.firstSeq && batches === 0) return;
  if (batches > 0 && firstSeq === header.firstSeq && lastSeq === header.lastSeq) return;
  const actualRange = batches === 0 ? 'none' : `${firstSeq} to ${lastSeq}`;
  const expectedRange = `${header.firstSeq} to ${header.lastSeq}`;
  throw new CorruptBackupError(
    `expected journal entries ${expectedRange}, but found ${actualRange}`,
  );
}

/** Returns the sequence numbers that a batch or a gap covers. */
export function getRange(item: BackupItem): SeqRange | undefined {
  if (item.type !== 'batch') return item.type === 'gap' ? item : undefined;
  const { firstSeq, count } = item.batch;
  return { firstSeq, lastSeq: firstSeq + count - 1 };
}

/** Returns the number of journal entries in an item. Those of a hole do not count. */
export const countEntries = (item: BackupItem): number =>
  item.type === 'batch' && !isHole(item.batch) ? item.batch.count : 0;
