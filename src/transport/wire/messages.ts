import { asBuffer } from '../../common/codec/byte-string.ts';
import { findBatchEnd } from '../../common/collections/take-by-size.ts';
import type {
  Entry,
  HeartbeatReply,
  MessageBody,
  Position,
  PullBatch,
  PullEntries,
  PullRefused,
  PullRefusedReason,
} from '../../consensus/state/types.ts';
import type {
  Entry__Output as WireEntry,
  Entry as WireEntryWritten,
} from '../generated/gossipraft/Entry.ts';
import type { HeartbeatReply__Output as WireHeartbeatReply } from '../generated/gossipraft/HeartbeatReply.ts';
import type { PullBatch__Output as WirePullBatch } from '../generated/gossipraft/PullBatch.ts';
import type {
  PullEntriesReply__Output as WireReply,
  PullEntriesReply as WireReplyWritten,
} from '../generated/gossipraft/PullEntriesReply.ts';
import type { PullEntriesRequest__Output as WireRequest } from '../generated/gossipraft/PullEntriesRequest.ts';
import type { PullRefused__Output as WireRefused } from '../generated/gossipraft/PullRefused.ts';
import type { PullRefusedReason__Output as WireReason } from '../generated/gossipraft/PullRefusedReason.ts';
import {
  type ChunkAssembler,
  type ChunkHeader,
  chunkMaxBytes,
  paddingBytes,
  splitIntoChunks,
} from './chunks.ts';
import { readPosition } from './gossip.ts';
import {
  invertEnumNames,
  MalformedMessage,
  requireCount,
  requireDuration,
  requireName,
  requirePresent,
} from './validate.ts';

/* Converts heartbeat and pull messages to and from their protobuf form. */

const wireReasonNames = {
  diverged: 'PULL_REFUSED_REASON_DIVERGED',
  tooOld: 'PULL_REFUSED_REASON_TOO_OLD',
  notServing: 'PULL_REFUSED_REASON_NOT_SERVING',
  truncated: 'PULL_REFUSED_REASON_TRUNCATED',
} as const satisfies Record<PullRefusedReason, WireReason>;
const reasonsByWireName = invertEnumNames(wireReasonNames);

export const readHeartbeatReply = (wire: WireHeartbeatReply): HeartbeatReply => ({
  type: 'heartbeatReply',
  probeMs: requireDuration(wire.probeMs, 'probeMs'),
  staleMs: wire.staleMs === undefined ? undefined : requireDuration(wire.staleMs, 'staleMs'),
  upTo: readPosition(wire.upTo, 'upTo'),
});

export const writeHeartbeatReply = ({ probeMs, staleMs, upTo }: HeartbeatReply) => ({
  probeMs,
  upTo,
  ...(staleMs === undefined ? {} : { staleMs }),
});

export function readPullEntries(wire: WireRequest): PullEntries {
  return {
    type: 'pullEntries',
    pullId: requireCount(wire.pullId, 'pullId'),
    prev: readPosition(wire.prev, 'prev'),
    logGeneration: requireCount(wire.logGeneration, 'logGeneration'),
    consumedBytes: requireCount(wire.consumedBytes, 'consumedBytes'),
    windowBytes: requireCount(wire.windowBytes, 'windowBytes'),
    awaitsCommits: wire.awaitsCommits,
    isPadded: wire.padding.length > 0,
  };
}

const padding = Buffer.alloc(paddingBytes);

export const writePullEntries = ({ type: _, isPadded, ...fields }: PullEntries) =>
  isPadded ? { ...fields, padding } : fields;

const writeEntry = ({ index, term, wallMs, kind, payload }: Entry): WireEntryWritten => ({
  index,
  term,
  wallMs,
  kind: kind === 'noop' ? 'ENTRY_KIND_NOOP' : 'ENTRY_KIND_COMMAND',
  // The encoder requires a Buffer. This creates a view, not a copy.
  payload: asBuffer(payload),
});

function readEntry(wire: WireEntry): Entry {
  const { kind } = wire;
  if (kind !== 'ENTRY_KIND_NOOP' && kind !== 'ENTRY_KIND_COMMAND') {
    throw new MalformedMessage(`entry.kind is ${kind}, expected a no-op or a command`);
  }
  return {
    index: requireCount(wire.index, 'entry.index'),
    term: requireCount(wire.term, 'entry.term'),
    wallMs: requireCount(wire.wallMs, 'entry.wallMs'),
    kind: kind === 'ENTRY_KIND_NOOP' ? 'noop' : 'command',
    payload: wire.payload,
  };
}

type OutgoingPullReply = Omit<WireReplyWritten, 'envelope'>;

/**
 * Splits a reply with log entries into messages of bounded size. Each message carries `prev`, the
 * position of the entry before its first one.
 */
export function* writePullReply(body: PullBatch | PullRefused): Generator<OutgoingPullReply> {
  if (body.type === 'pullRefused') {
    const { type: _, ...fields } = body;
    yield { refused: { ...fields, reason: wireReasonNames[body.reason] } };
    return;
  }
  let { prev } = body;
  for (const entries of groupEntries(body.entries)) {
    const [firstEntry] = entries;
    if (firstEntry !== undefined && firstEntry.payload.length > chunkMaxBytes) {
      for (const { bytes, piece } of splitIntoChunks(firstEntry.payload)) {
        yield writeBatch(body, prev, [{ ...firstEntry, payload: bytes }], piece);
      }
    } else yield writeBatch(body, prev, entries);
    prev = entries.at(-1) ?? prev;
  }
}

/**
 * Groups entries so that each group fits into one message. An oversized entry gets its own group.
 */
function* groupEntries(entries: readonly Entry[]): Generator<readonly Entry[]> {
  let groupStart = 0;
  do {
    const groupEnd = findBatchEnd(
      entries,
      groupStart,
      chunkMaxBytes,
      ({ payload }) => payload.length,
    );
    yield entries.slice(groupStart, groupEnd);
    groupStart = groupEnd;
  } while (groupStart < entries.length);
}

const writeBatch = (
  { pullId, sourceLast, path }: PullBatch,
  { term, index }: Position,
  entries: readonly Entry[],
  piece?: ChunkHeader,
): OutgoingPullReply => ({
  batch: {
    pullId,
    prev: { term, index },
    entries: entries.map(writeEntry),
    sourceLast,
    path: [...path],
    ...(piece === undefined ? {} : { piece }),
  },
});

/**
 * Decodes a pull reply. The replies of one stream must be passed in order, with the same assembler.
 */
export function readPullReply(wire: WireReply, assembler: ChunkAssembler): MessageBody {
  if (wire.reply === 'batch') return readBatch(requirePresent(wire.batch, 'batch'), assembler);
  if (wire.reply === 'refused') return readRefused(requirePresent(wire.refused, 'refused'));
  throw new MalformedMessage('the reply is neither a batch nor a refusal');
}

const readBatch = (wire: WirePullBatch, assembler: ChunkAssembler): PullBatch => ({
  type: 'pullBatch',
  pullId: requireCount(wire.pullId, 'pullId'),
  prev: readPosition(wire.prev, 'prev'),
  entries: readEntries(wire, assembler),
  sourceLast: readPosition(wire.sourceLast, 'sourceLast'),
  path: wire.path.map(id => requireName(id, 'path')),
});

/**
 * Decodes the log entries of a pull reply. Returns none while a chunked entry is incomplete; the
 * empty batch still shows that the sending server is alive.
 */
function readEntries(
  { pullId, entries, piece }: WirePullBatch,
  assembler: ChunkAssembler,
): Entry[] {
  const decodedEntries = entries.map(readEntry);
  if (piece === null) {
    assembler.drop();
    return decodedEntries;
  }
  const [entry] = decodedEntries;
  if (entry === undefined || decodedEntries.length > 1) {
    throw new MalformedMessage(`a chunked batch must have one entry, got ${decodedEntries.length}`);
  }
  const { payload, ...header } = entry;
  const reassembledPayload = assembler.add(`${pullId} ${JSON.stringify(header)}`, payload, piece);
  return reassembledPayload === undefined ? [] : [{ ...header, payload: reassembledPayload }];
}

function readRefused(wire: WireRefused): PullRefused {
  const reason = reasonsByWireName.get(wire.reason);
  if (reason === undefined)
    throw new MalformedMessage(`unknown pull refusal reason ${wire.reason}`);
  return {
    type: 'pullRefused',
    pullId: requireCount(wire.pullId, 'pullId'),
    prev: readPosition(wire.prev, 'prev'),
    logGeneration: requireCount(wire.logGeneration, 'logGeneration'),
    reason,
    sourceLast: readPosition(wire.sourceLast, 'sourceLast'),
    hint: readPosition(wire.hint, 'hint'),
  };
}
