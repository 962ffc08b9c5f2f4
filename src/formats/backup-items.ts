import { crc32 } from 'node:zlib';
import { asBuffer } from '../common/codec/byte-string.ts';
import { mebibyte } from '../common/types.ts';
import { keysIn } from '../machines/runtime/snapshot-records.ts';
import { type ArchivedBatch, batchOf, headerOf } from './journal-batch.ts';

/*
 * Backup items, as streamed over the network and stored in a backup file. An item is a state record
 * or a journal batch, split into chunks that fit in a message. Sender and receiver compute the same
 * totals and compare them, so an incomplete backup is always detected.
 */

export type BackupPart =
  | {
      readonly type: 'record';
      readonly bytes: Uint8Array;
      /** Number of key-value store keys in the record. */
      readonly keys: number;
    }
  | { readonly type: 'batch'; readonly batch: ArchivedBatch };

/** A contiguous range of one item's bytes. */
export type BackupPiece = {
  readonly kind: BackupPart['type'];
  /** Zero-based index of the item in the stream or file. */
  readonly item: number;
  readonly offset: number;
  /** Size of the entire item, not of this chunk. */
  readonly sizeBytes: number;
  readonly data: Uint8Array;
};

export const itemPieceMaxBytes = 256 * 1024;
/** Larger than any item a server can produce, so a larger declared size means corruption. */
const itemMaxBytes = 1024 * mebibyte;

/** Thrown when backup items are out of order or do not match the declared totals. */
export class BrokenBackup extends Error {
  override readonly name = 'CorruptBackupError';
}

const bytesOfPart = (part: BackupPart): Buffer =>
  part.type === 'record'
    ? asBuffer(part.bytes)
    : Buffer.concat([headerOf(part.batch), part.batch.data]);

export const partOf = (kind: BackupPart['type'], bytes: Buffer): BackupPart =>
  kind === 'record'
    ? { type: 'record', bytes, keys: keysIn(bytes) }
    : { type: 'batch', batch: batchOf(bytes) };

export function* piecesOf(part: BackupPart, item: number): Generator<BackupPiece> {
  const bytes = bytesOfPart(part);
  const sizeBytes = bytes.length;
  let offset = 0;
  do {
    const data = bytes.subarray(offset, offset + itemPieceMaxBytes);
    yield { kind: part.type, item, offset, sizeBytes, data };
    offset += data.length;
  } while (offset < sizeBytes);
}

/** Reassembles items from chunks. Throws a CorruptBackupError if a chunk is out of order. */
export class PieceJoiner {
  #itemCount = 0;
  #kind: BackupPart['type'] | undefined;
  #sizeBytes = 0;
  #found: Uint8Array[] = [];
  #foundBytes = 0;

  /** Returns the item if this chunk completes it. */
  add({ kind, item, offset, sizeBytes, data }: BackupPiece): BackupPart | undefined {
    if (offset === 0) this.#sizeBytes = sizeBytes;
    const isNext =
      item === this.#itemCount &&
      offset === this.#foundBytes &&
      sizeBytes === this.#sizeBytes &&
      sizeBytes <= itemMaxBytes &&
      (offset === 0 || kind === this.#kind) &&
      offset + data.length <= sizeBytes &&
      (data.length > 0 || sizeBytes === 0);
    if (!isNext) {
      const wanted = `byte ${this.#foundBytes} of item ${this.#itemCount}`;
      throw new BrokenBackup(`expected ${wanted}, but found byte ${offset} of item ${item}`);
    }
    this.#kind = kind;
    this.#found.push(data);
    this.#foundBytes += data.length;
    if (this.#foundBytes < sizeBytes) return undefined;
    const bytes = Buffer.concat(this.#found);
    this.#itemCount += 1;
    this.#found = [];
    this.#foundBytes = 0;
    return partOf(kind, bytes);
  }

  /** True when no item is partially assembled. */
  get isIdle(): boolean {
    return this.#foundBytes === 0;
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

/** Accumulates backup totals. Throws a CorruptBackupError if journal batches are not contiguous. */
export class BackupCount {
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

  add(part: BackupPart): void {
    const bytes = bytesOfPart(part);
    const { records, keys, bytes: before, checksum } = this.#totals;
    this.#totals = {
      ...this.#totals,
      bytes: before + bytes.length,
      checksum: crc32(bytes, checksum),
    };
    if (part.type === 'batch') this.#addBatch(part.batch);
    else {
      this.#totals = { ...this.#totals, records: records + 1, keys: keys + part.keys };
    }
  }

  #addBatch({ firstSeq, count }: ArchivedBatch): void {
    const { batches, objects, firstSeq: first, lastSeq } = this.#totals;
    if (batches > 0 && firstSeq !== lastSeq + 1) {
      throw new BrokenBackup(`expected journal entry ${lastSeq + 1}, but found ${firstSeq}`);
    }
    this.#totals = {
      ...this.#totals,
      batches: batches + 1,
      objects: objects + count,
      firstSeq: batches === 0 ? firstSeq : first,
      lastSeq: firstSeq + count - 1,
    };
  }
}

/** Throws a CorruptBackupError that names the first total that differs. */
export function demandSame(found: BackupTotals, said: BackupTotals): void {
  for (const name of Object.keys(found) as (keyof BackupTotals)[]) {
    if (found[name] === said[name]) continue;
    throw new BrokenBackup(`expected ${name} to be ${said[name]}, but found ${found[name]}`);
  }
}

/** Throws a CorruptBackupError unless the keys and journal entries match the backup header. */
export function demandWhole(
  { keys, batches, firstSeq, lastSeq }: BackupTotals,
  announced: { readonly keys: number; readonly firstSeq: number; readonly lastSeq: number },
): void {
  if (keys !== announced.keys) {
    throw new BrokenBackup(`expected ${announced.keys} keys, but found ${keys}`);
  }
  if (announced.lastSeq < announced.firstSeq && batches === 0) return;
  if (batches > 0 && firstSeq === announced.firstSeq && lastSeq === announced.lastSeq) return;
  const found = batches === 0 ? 'none' : `${firstSeq} to ${lastSeq}`;
  const wanted = `${announced.firstSeq} to ${announced.lastSeq}`;
  throw new BrokenBackup(`expected journal entries ${wanted}, but found ${found}`);
}
