import { ByteReader } from '../../common/codec/byte-reader.ts';
import { asBuffer } from '../../common/codec/byte-string.ts';
import { ByteWriter } from '../../common/codec/byte-writer.ts';
import { isStreamName, streamNameMaxBytes } from '../../common/journal-filter.ts';
import { isEntryTrace, traceMaxBytes } from '../../common/trace.ts';
import type { LogIndex, Position } from '../../consensus/state/types.ts';
import type { BatchGroup__Output as WireGroup } from '../generated/gossipraft/BatchGroup.ts';
import type {
  FetchSnapshotReply as WireReply,
  FetchSnapshotReply__Output as WireReplyRead,
} from '../generated/gossipraft/FetchSnapshotReply.ts';
import type { FetchSnapshotRequest__Output as WireRequest } from '../generated/gossipraft/FetchSnapshotRequest.ts';
import type { SnapshotHeader__Output as WireHeader } from '../generated/gossipraft/SnapshotHeader.ts';
import type { TrimState__Output as WireTrimState } from '../generated/gossipraft/TrimState.ts';
import { type ChunkAssembler, chunkMaxBytes, splitIntoChunks } from './chunks.ts';
import { readPosition } from './gossip.ts';
import { MalformedMessage, requireCount, requirePresent } from './validate.ts';

/*
 * Encodes and validates snapshot transfer messages. The receiver writes their data straight to
 * disk.
 */

export type TransferRequest = {
  /** Identifies the file of which the receiver already has `offset` bytes. Empty if it has none. */
  readonly fingerprint: string;
  /** Takes the place of `fingerprint` in a transfer with release 0.10.0. */
  readonly known: Position | undefined;
  readonly offset: number;
  readonly afterSeq: number;
  /** The last journal sequence number to send. 0 requests the snapshot and the journal up to it. */
  readonly throughSeq: number;
  readonly takesParts: boolean;
  readonly takesGroups: boolean;
  /** The log index that the snapshot must cover, or 0 for the newest snapshot. */
  readonly minIndex: number;
  /** If set, the receiver wants only the trims, and its log ends at this index. */
  readonly trimsForIndex?: LogIndex;
};

export function readTransferRequest(request: WireRequest): TransferRequest {
  const { position, offset, afterSeq, throughSeq, takesParts, takesGroups, minIndex } = request;
  return {
    fingerprint: request.fingerprint,
    known: position === null ? undefined : readPosition(position, 'position'),
    offset: requireCount(offset, 'offset'),
    afterSeq: requireCount(afterSeq, 'after_seq'),
    throughSeq: requireCount(throughSeq, 'through_seq'),
    takesParts,
    takesGroups,
    minIndex: requireCount(minIndex, 'min_index'),
    ...(request.trimsForIndex !== undefined && {
      trimsForIndex: requireCount<LogIndex>(request.trimsForIndex, 'trims_for_index'),
    }),
  };
}

type TransferHeader = {
  readonly position: Position;
  /** Identifies the file's bytes. Empty if the source runs release 0.10.0. */
  readonly fingerprint: string;
  readonly sizeBytes: number;
  /** The byte offset at which the transfer starts. The receiver already has the earlier bytes. */
  readonly offset: number;
  /** The estimated size of the journal entries that follow. */
  readonly journalBytes: number;
  /** A committed state hides the journal entries before this one. */
  readonly journalFloor: number;
};

/** Validates a snapshot header. `resumeOffset` is the resume offset that the receiver requested. */
export function readTransferHeader(header: WireHeader, resumeOffset: number): TransferHeader {
  const position = readPosition(header.position, 'position');
  const sizeBytes = requireCount<number>(header.sizeBytes, 'size_bytes');
  const { offset, fingerprint } = header;
  if ((offset !== 0 && offset !== resumeOffset) || offset > sizeBytes) {
    throw new MalformedMessage(
      `offset is ${offset}, expected 0 or ${resumeOffset} and at most ${sizeBytes}`,
    );
  }
  const journalFloor = requireCount<number>(header.journalFloor, 'journal_floor');
  const journalBytes = requireCount<number>(header.journalBytes, 'journal_bytes');
  return { position, fingerprint, sizeBytes, offset, journalBytes, journalFloor };
}

export const readTrimState = ({ index, trimMark }: WireTrimState): WireTrimState => ({
  index: requireCount<number>(index, 'index'),
  trimMark,
});

/**
 * Encodes a journal batch, in chunks if the receiver supports them. On a slow link, one large
 * message would look like a stall.
 */
export function* writeTransferredBatch(
  { stream = '', trace = '', ...batch }: TransferredBatch,
  { takesParts }: Pick<TransferRequest, 'takesParts'>,
): Generator<WireReply> {
  if (!takesParts || batch.data.length <= chunkMaxBytes) {
    yield { batch: { ...batch, stream, trace, data: asBuffer(batch.data) } };
    return;
  }
  for (const { bytes, piece } of splitIntoChunks(batch.data)) {
    yield { batch: { ...batch, stream, trace, data: asBuffer(bytes) }, piece };
  }
}

/** Collects small batches, because a message costs far more than a batch's bytes. */
export class BatchGroupWriter {
  readonly #writer = new ByteWriter();
  #count = 0;

  /** Adds the batch unless it would make the message larger than a chunk. */
  tryAdd(batch: TransferredBatch): boolean {
    const { index, term, wallMs, firstSeq, count, stream = '', trace = '', data } = batch;
    const writer = this.#writer;
    if (writer.length + data.length > chunkMaxBytes) return false;
    for (const number of [index, term, wallMs, firstSeq, count]) writer.count(number);
    writer.utf8(stream);
    writer.utf8(trace);
    writer.count(data.length);
    writer.raw(data);
    this.#count += 1;
    return true;
  }

  /** Returns the message with the batches since the last call, if there are any. */
  take(): WireReply | undefined {
    const count = this.#count;
    this.#count = 0;
    return count === 0 ? undefined : { group: { count, batches: this.#writer.take() } };
  }
}

/** Decodes and validates a group. The data of its batches are views of the message. */
export function readBatchGroup({ count: batchCount, batches }: WireGroup): TransferredBatch[] {
  const reader = new ByteReader(batches);
  const group: TransferredBatch[] = [];
  while (group.length < batchCount) {
    const batch = {
      index: reader.count(),
      term: reader.count(),
      wallMs: reader.count(),
      firstSeq: reader.count(),
      count: reader.count(),
      stream: reader.utf8(streamNameMaxBytes),
      trace: reader.utf8(traceMaxBytes),
    };
    group.push(validateBatch(batch, reader.raw(reader.count())));
  }
  reader.end();
  return group;
}

type TransferredBatch = {
  readonly index: number;
  readonly term: number;
  readonly wallMs: number;
  readonly firstSeq: number;
  readonly count: number;
  readonly data: Uint8Array;
  readonly stream?: string | undefined;
  readonly trace?: string | undefined;
};

/** Decodes a journal batch. Returns undefined while chunks are missing. */
export function readTransferredBatch(
  { batch: wireBatch, piece }: Pick<WireReplyRead, 'batch' | 'piece'>,
  assembler: ChunkAssembler,
): TransferredBatch | undefined {
  const batch = requirePresent(wireBatch, 'batch');
  const data =
    piece === null ? batch.data : assembler.add(String(batch.firstSeq), batch.data, piece);
  return data === undefined ? undefined : validateBatch(batch, data);
}

function validateBatch(batch: Omit<TransferredBatch, 'data'>, data: Uint8Array): TransferredBatch {
  const firstSeq = requireCount<number>(batch.firstSeq, 'first_seq');
  const entryCount = requireCount<number>(batch.count, 'count');
  if (firstSeq === 0 || entryCount === 0)
    throw new MalformedMessage('first_seq and count of a journal batch must be at least 1');
  const { stream, trace } = batch;
  if (stream && !isStreamName(stream))
    throw new MalformedMessage('the stream of a journal batch has an invalid name');
  if (trace && !isEntryTrace(trace))
    throw new MalformedMessage('the trace context of a journal batch is invalid');
  return {
    index: requireCount(batch.index, 'index'),
    term: requireCount(batch.term, 'term'),
    wallMs: requireCount(batch.wallMs, 'wall_ms'),
    firstSeq,
    count: entryCount,
    data,
    ...(stream ? { stream } : {}),
    ...(trace ? { trace } : {}),
  };
}
