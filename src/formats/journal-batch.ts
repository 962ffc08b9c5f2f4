/* This module encodes what both disk and wire carry: journal batches, and `backup-items.ts`. */

import { joinJsonArray, readStoredBatch } from '../common/codec/stored-json.ts';
import { type BatchSelection, continueAfter, matchesFilter } from '../common/journal-filter.ts';
import type { SeqRange } from '../common/seq-range.ts';

const batchHeaderBytes = 40;
const nameOffset = batchHeaderBytes + 2;
/** No JSON starts with this byte. Older releases take it for data, so their backups copy it intact. */
const traceMarker = 0;
/** The marker and the length of a trace context. */
const tracePrefixBytes = 3;

/** Journal entries that were appended together. `data` holds them as a JSON array. */
export type ArchivedBatch = {
  /** Index of the Raft log entry that carried the batch. */
  readonly index: number;
  readonly term: number;
  readonly wallMs: number;
  readonly firstSeq: number;
  readonly count: number;
  readonly data: Uint8Array;
  readonly stream?: string | undefined;
  /** The trace context of the append, as JSON. */
  readonly trace?: string | undefined;
};

/** What an index knows of a batch. The size includes its frame and its header. */
export type BatchExtent = Pick<ArchivedBatch, 'stream' | 'firstSeq' | 'count' | 'wallMs'> & {
  readonly sizeBytes: number;
};

/** The size of a hole in a file. Every other batch is larger. */
export const holeFrameBytes = 8 + batchHeaderBytes;

export const estimateFrameBytes = (dataBytes: number, stream: string | undefined): number =>
  holeFrameBytes + dataBytes + (stream === undefined ? 0 : 2 + Buffer.byteLength(stream));

/** Returns the exact size of a batch as a frame of its own. */
export const measureFrame = ({ data, stream, trace }: ArchivedBatch): number =>
  trace === undefined
    ? estimateFrameBytes(data.length, stream)
    : estimateFrameBytes(data.length, stream ?? '') + tracePrefixBytes + Buffer.byteLength(trace);

/**
 * Encodes the header that precedes a batch's data in a file. A negated term announces that the name
 * of a stream follows the fixed fields, and then perhaps a trace context. The name is empty if there
 * is only the latter. Other batches keep the format of release 0.1.
 */
export function encodeBatchHeader(batch: ArchivedBatch): Buffer {
  const { index, term, wallMs, firstSeq, count, stream, trace } = batch;
  const name = trace === undefined ? stream : (stream ?? '');
  const nameEnd = name === undefined ? batchHeaderBytes : nameOffset + Buffer.byteLength(name);
  const traceBytes = trace === undefined ? 0 : tracePrefixBytes + Buffer.byteLength(trace);
  const header = Buffer.allocUnsafe(nameEnd + traceBytes);
  header.writeDoubleLE(index, 0);
  header.writeDoubleLE(name === undefined ? term : -term, 8);
  header.writeDoubleLE(wallMs, 16);
  header.writeDoubleLE(firstSeq, 24);
  header.writeDoubleLE(count, 32);
  if (name !== undefined) header.writeUInt16LE(header.write(name, nameOffset), batchHeaderBytes);
  if (trace !== undefined) {
    header[nameEnd] = traceMarker;
    header.writeUInt16LE(header.write(trace, nameEnd + tracePrefixBytes), nameEnd + 1);
  }
  return header;
}

/** Decodes the batch from `start` to `end`. Its data is a view of `bytes`. */
export function decodeBatch(bytes: Buffer, start = 0, end = bytes.length): ArchivedBatch {
  const index = bytes.readDoubleLE(start);
  const term = bytes.readDoubleLE(start + 8);
  const wallMs = bytes.readDoubleLE(start + 16);
  const firstSeq = bytes.readDoubleLE(start + 24);
  const count = bytes.readDoubleLE(start + 32);
  const fixedEnd = start + batchHeaderBytes;
  if (term >= 0)
    return { index, term, wallMs, firstSeq, count, data: bytes.subarray(fixedEnd, end) };
  const nameEnd = start + nameOffset + bytes.readUInt16LE(fixedEnd);
  const stream = bytes.toString('utf8', start + nameOffset, nameEnd) || undefined;
  if (nameEnd === end || bytes[nameEnd] !== traceMarker)
    return {
      index,
      term: -term,
      wallMs,
      firstSeq,
      count,
      data: bytes.subarray(nameEnd, end),
      stream,
    };
  const traceEnd = nameEnd + tracePrefixBytes + bytes.readUInt16LE(nameEnd + 1);
  const trace = bytes.toString('utf8', nameEnd + tracePrefixBytes, traceEnd);
  const data = bytes.subarray(traceEnd, end);
  return { index, term: -term, wallMs, firstSeq, count, data, stream, trace };
}

/** A hole is a batch without data. It keeps numbers that were trimmed, or skipped by a restore. */
export const isHole = ({ data }: Pick<ArchivedBatch, 'data'>): boolean => data.length === 0;

const noData = Buffer.alloc(0);

/** For a hole whose entries this server has never seen. */
export const unknownPosition = { index: 0, term: 0, wallMs: 0 };

/** Returns a hole in place of a batch's entries in `[firstSeq, endSeq)`. */
export const toHole = (
  { index, term, wallMs }: Pick<ArchivedBatch, 'index' | 'term' | 'wallMs'>,
  firstSeq: number,
  endSeq: number,
): ArchivedBatch => ({ index, term, wallMs, firstSeq, count: endSeq - firstSeq, data: noData });

/** Ends a hole at `lastSeq` at the latest. Unlike a batch, it can span several log entries. */
export const clipHole = (batch: ArchivedBatch, lastSeq: number): ArchivedBatch =>
  isHole(batch) && batch.firstSeq + batch.count > lastSeq + 1
    ? toHole(batch, batch.firstSeq, lastSeq + 1)
    : batch;

/** Joins adjacent holes. The result has the log position of the last one. */
export async function* joinHoles(
  batches: AsyncIterable<ArchivedBatch>,
): AsyncGenerator<ArchivedBatch> {
  let hole: ArchivedBatch | undefined;
  for await (const batch of batches) {
    if (hole !== undefined && isHole(batch) && hole.firstSeq + hole.count === batch.firstSeq) {
      hole = toHole(batch, hole.firstSeq, batch.firstSeq + batch.count);
      continue;
    }
    if (hole !== undefined) yield hole;
    hole = isHole(batch) ? batch : undefined;
    if (hole === undefined) yield batch;
  }
  if (hole !== undefined) yield hole;
}

export const toRange = ({
  firstSeq,
  count,
}: Pick<ArchivedBatch, 'firstSeq' | 'count'>): SeqRange => ({
  firstSeq,
  lastSeq: firstSeq + count - 1,
});

export const isSelected = (selection: BatchSelection, batch: ArchivedBatch): boolean =>
  batch.firstSeq <= selection.lastSeq &&
  batch.firstSeq + batch.count > selection.firstSeq &&
  matchesFilter(selection, batch);

/** Returns what remains of a selection once the batch is read. */
export const continueAfterBatch = (
  selection: BatchSelection,
  batch: ArchivedBatch,
): BatchSelection => continueAfter(selection, toRange(batch));

/** Removes the entries before `seq` from a batch that contains `seq` or starts after it. */
export function sliceBatch(batch: ArchivedBatch, seq: number): ArchivedBatch {
  const droppedCount = seq - batch.firstSeq;
  if (droppedCount <= 0) return batch;
  if (isHole(batch)) return toHole(batch, seq, batch.firstSeq + batch.count);
  const data = Buffer.from(joinJsonArray(readStoredBatch(batch.data).slice(droppedCount)));
  return { ...batch, firstSeq: seq, count: batch.count - droppedCount, data };
}

/** Removes the entries after `lastSeq` from a batch that starts at or before it. */
export function sliceBatchThrough(batch: ArchivedBatch, lastSeq: number): ArchivedBatch {
  const count = lastSeq + 1 - batch.firstSeq;
  if (count >= batch.count || isHole(batch)) return clipHole(batch, lastSeq);
  const data = Buffer.from(joinJsonArray(readStoredBatch(batch.data).slice(0, count)));
  return { ...batch, count, data };
}

/** Yields the batches without the entries before `seq`. */
export async function* skipEntriesBefore(
  batches: AsyncIterable<ArchivedBatch>,
  seq: number,
): AsyncGenerator<ArchivedBatch> {
  for await (const batch of batches) {
    if (batch.firstSeq + batch.count > seq) yield sliceBatch(batch, seq);
  }
}

/** Yields the batches without the entries after `lastSeq`, and reads no further than that. */
export async function* takeEntriesThrough(
  batches: AsyncIterable<ArchivedBatch>,
  lastSeq: number,
): AsyncGenerator<ArchivedBatch> {
  for await (const batch of batches) {
    if (batch.firstSeq <= lastSeq) yield sliceBatchThrough(batch, lastSeq);
    if (batch.firstSeq + batch.count > lastSeq) return;
  }
}

/** Returns the parts of ascending batches that lie within the ascending ranges. */
export const clipBatches = (
  batches: readonly ArchivedBatch[],
  ranges: readonly SeqRange[],
): ArchivedBatch[] =>
  ranges.flatMap(({ firstSeq, lastSeq }) =>
    batches
      .filter(batch => batch.firstSeq <= lastSeq && batch.firstSeq + batch.count > firstSeq)
      .map(batch => sliceBatchThrough(sliceBatch(batch, firstSeq), lastSeq)),
  );

export type BatchTransform = (
  batches: AsyncIterable<ArchivedBatch>,
) => AsyncIterable<ArchivedBatch>;
