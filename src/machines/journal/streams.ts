import type { ValueOf } from '../../common/codec/codec.ts';
import { count, fields, list, optional, refined, text } from '../../common/codec/codecs.ts';
import type { PersistentMap } from '../../common/collections/persistent-map.ts';
import {
  isStreamName,
  type StreamFilter,
  streamNameMaxBytes,
  streamNameRule,
} from '../../common/journal-filter.ts';
import { createRowCounter, type Steps } from '../../common/steps.ts';
import { query } from '../contract/machine.ts';
import { stringBytes } from '../contract/memory-estimate.ts';
import { needs, type Permission } from '../contract/permission.ts';

/* The table of streams. It decides conditional appends; the entries are found through the index. */

const streamRowBytes = 96;
const pageMaxStreams = 1000;

const anyName = text({ max: streamNameMaxBytes });
export const streamNameCodec = refined(anyName, isStreamName, `expected ${streamNameRule}`);
export const streamFilterFields = { stream: optional(streamNameCodec), prefix: optional(anyName) };

/** A stream with the sequence numbers of its first and last entry. */
export const streamCodec = fields({ name: anyName, first: count(), last: count() });
export type StreamRecord = ValueOf<typeof streamCodec>;

export type StreamTable = {
  readonly streams: PersistentMap<StreamRecord>;
  /** Their estimated memory. */
  readonly streamBytes: number;
  /** The streams that ended before this sequence number have left the table. */
  readonly forgottenBefore: number;
};

export const weighStream = ({ name }: Pick<StreamRecord, 'name'>): number =>
  streamRowBytes + stringBytes(name);

export const needsStreams = ({ stream, prefix }: StreamFilter): Permission =>
  needs.stream('read', stream ?? prefix ?? '');

/** Removes the streams that have no entry from `before` on. */
export function* forgetStreams(table: StreamTable, before: number): Steps<StreamTable> {
  let { streams, streamBytes, forgottenBefore } = table;
  if (before <= forgottenBefore) return { streams, streamBytes, forgottenBefore };
  const isStepOver = createRowCounter();
  const names: string[] = [];
  for (const [name, { last }] of table.streams.entries()) {
    if (last < before) {
      names.push(name);
      streamBytes -= weighStream({ name });
      forgottenBefore = Math.max(forgottenBefore, last + 1);
    }
    if (!isStepOver()) continue;
    streams = streams.withoutAll(names.splice(0));
    yield;
  }
  return { streams: streams.withoutAll(names), streamBytes, forgottenBefore };
}

/** Lists streams in the order of their names. */
export const streamsQuery = query({
  input: { prefix: anyName, start: anyName, limit: count({ min: 1, max: pageMaxStreams }) },
  output: { streams: list(streamCodec), next: optional(anyName) },
  permission: needsStreams,
  cost: (_: StreamTable, { limit }) => limit,
  execute: (table: StreamTable, { prefix, start, limit }) => {
    const streams: StreamRecord[] = [];
    const isStartLater = start > prefix;
    for (const [name, record] of table.streams.entries(isStartLater ? start : prefix)) {
      if (!name.startsWith(prefix)) break;
      if (streams.length === limit) return { streams, next: name };
      streams.push(record);
    }
    return { streams, next: undefined };
  },
});
