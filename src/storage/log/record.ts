import { crc32 } from 'node:zlib';
import { mebibyte } from '../../common/types.ts';
import type { Entry, LogIndex, Term, WallMs } from '../../consensus/state/types.ts';

/*
 * A record of the log, little-endian, padded to 8 bytes:
 *
 *   0  u32  magic (what kind of record this is)
 *   4  u32  payload length
 *   8  u32  crc32 of everything from byte 12 to the end of the payload
 *  12  u32  crc of the previous record, which detects missing, duplicated or swapped records
 *  16  f64  index        24  f64  term        32  f64  wallMs
 *  40  f64  durableBefore: the highest index that was known to be durable when this
 *           record was written. An invalid entry at or below it was acknowledged, which means
 *           corruption; an invalid entry above every such index is a torn write.
 *  48       payload
 *
 * Numbers are doubles because they are exact up to 2^53, as everywhere in the program.
 */
export const recordHeaderBytes = 48;
const noopMagic = 0x47520001;
const commandMagic = 0x47520002;
const markerMagic = 0x47520003;

/** Larger payloads are never written, so a corrupt length cannot cause a huge allocation. */
export const payloadMaxBytes = 64 * mebibyte;

export const paddedBytes = (payloadBytes: number): number =>
  (recordHeaderBytes + payloadBytes + 7) & ~7;
/** Returns an entry's size on disk, including header and padding. */
export const recordBytes = ({ payload }: Pick<Entry, 'payload'>): number =>
  paddedBytes(payload.length);

export type RecordHeader = {
  readonly offset: number;
  readonly sizeBytes: number;
  readonly crc: number;
  readonly previousCrc: number;
  readonly durableBefore: number;
};
export type LogRecord =
  | (RecordHeader & { readonly type: 'entry'; readonly entry: Entry })
  /**
   * A record without an entry, written when the log goes idle. It notes the last durable index, so
   * that recovery can tell corruption of the last entries from a torn write.
   */
  | (RecordHeader & { readonly type: 'mark' });

type RecordFields = Omit<Entry, 'kind' | 'index' | 'term' | 'wallMs'> & {
  readonly magic: number;
  readonly index: number;
  readonly term: number;
  readonly wallMs: number;
};

type ChainFields = { readonly previousCrc: number; readonly durableBefore: number };

function encodeRecord(
  target: Buffer,
  offset: number,
  fields: RecordFields,
  chain: ChainFields,
): number {
  const { payload } = fields;
  const { length } = payload;
  target.writeUInt32LE(fields.magic, offset);
  target.writeUInt32LE(length, offset + 4);
  target.writeUInt32LE(chain.previousCrc, offset + 12);
  target.writeDoubleLE(fields.index, offset + 16);
  target.writeDoubleLE(fields.term, offset + 24);
  target.writeDoubleLE(fields.wallMs, offset + 32);
  target.writeDoubleLE(chain.durableBefore, offset + 40);
  target.fill(0, offset + recordHeaderBytes + length, offset + paddedBytes(length));
  target.set(payload, offset + recordHeaderBytes);
  const crc = crc32(target.subarray(offset + 12, offset + recordHeaderBytes + payload.length));
  target.writeUInt32LE(crc, offset + 8);
  return crc;
}

const toFields = (entry: Entry): RecordFields => ({
  magic: entry.kind === 'noop' ? noopMagic : commandMagic,
  ...entry,
});

/** Writes the entry's record into `target` and returns its CRC, to chain into the next record. */
export const encodeEntry = (
  target: Buffer,
  offset: number,
  entry: Entry,
  chain: ChainFields,
): number => encodeRecord(target, offset, toFields(entry), chain);

const emptyPayload = new Uint8Array(0);

export function encodeMarker(target: Buffer, offset: number, chain: ChainFields): number {
  const fields = { magic: markerMagic, payload: emptyPayload, index: 0, term: 0, wallMs: 0 };
  return encodeRecord(target, offset, fields, chain);
}

/** Decodes the record at `offset`. Returns undefined if it is incomplete or corrupt. */
export function decodeRecord(source: Buffer, offset: number): LogRecord | undefined {
  if (offset + recordHeaderBytes > source.length) return undefined;
  const magic = source.readUInt32LE(offset);
  if (magic !== noopMagic && magic !== commandMagic && magic !== markerMagic) return undefined;
  const payloadBytes = source.readUInt32LE(offset + 4);
  const payloadEnd = offset + recordHeaderBytes + payloadBytes;
  if (payloadBytes > payloadMaxBytes || payloadEnd > source.length) return undefined;
  const crc = source.readUInt32LE(offset + 8);
  if (crc32(source.subarray(offset + 12, payloadEnd)) !== crc) return undefined;

  const header: RecordHeader = {
    offset,
    sizeBytes: paddedBytes(payloadBytes),
    crc,
    previousCrc: source.readUInt32LE(offset + 12),
    durableBefore: source.readDoubleLE(offset + 40),
  };
  if (magic === markerMagic) return { type: 'mark', ...header };
  const entry: Entry = {
    index: source.readDoubleLE(offset + 16) as LogIndex,
    term: source.readDoubleLE(offset + 24) as Term,
    wallMs: source.readDoubleLE(offset + 32) as WallMs,
    kind: magic === noopMagic ? 'noop' : 'command',
    payload: source.subarray(offset + recordHeaderBytes, payloadEnd),
  };
  return { type: 'entry', entry, ...header };
}

/** Returns the size that the header at `offset` declares, without verifying the record. */
export function recordBytesAt(source: Buffer, offset: number): number | undefined {
  if (offset + recordHeaderBytes > source.length) return undefined;
  const payloadBytes = source.readUInt32LE(offset + 4);
  return payloadBytes > payloadMaxBytes ? undefined : paddedBytes(payloadBytes);
}
