import type { ValueOf } from '../../common/codec/codec.ts';
import { count, fields, list, optional, refined, text } from '../../common/codec/codecs.ts';
import { MinimumSearch, type TreeRange } from '../../common/collections/btree-minimum.ts';
import type { PersistentMap } from '../../common/collections/persistent-map.ts';
import {
  isFiltered,
  isStreamName,
  type StreamFilter,
  streamNameMaxBytes,
  streamNameRule,
} from '../../common/journal-filter.ts';
import type { Steps } from '../../common/steps.ts';
import { query } from '../contract/machine.ts';
import { stringBytes } from '../contract/memory-estimate.ts';
import { needs, type Permission } from '../contract/permission.ts';
import { type Floor, toFloorKey } from './floors.ts';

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
  readonly floors: PersistentMap<Floor>;
};

export const weighStream = ({ name }: Pick<StreamRecord, 'name'>): number =>
  streamRowBytes + stringBytes(name);

export const needsStreams = ({ stream, prefix }: StreamFilter): Permission =>
  needs.stream('read', stream ?? prefix ?? '');

const byLastEntry = new MinimumSearch<StreamRecord>(({ last }) => last);
const byFloor = new MinimumSearch<Floor>(({ before }) => before);
const leavesPerStep = 16;

/** Returns the range of the names that pass a filter. */
export function toNameRange({ stream, prefix = '' }: StreamFilter): TreeRange {
  if (stream !== undefined) return { start: stream, end: `${stream}\0` };
  const stem = prefix.replace(/\uffff+$/, '');
  const nextUnit = String.fromCharCode(stem.charCodeAt(stem.length - 1) + 1);
  return { start: prefix, end: stem === '' ? undefined : stem.slice(0, -1) + nextUnit };
}

export function countStreams({ streams }: StreamTable, filter: StreamFilter): number {
  const { start, end } = toNameRange(filter);
  return streams.count(start, end);
}

/** Removes the streams that pass a filter and have no entry from `before` on. */
export function* forgetStreams(
  table: StreamTable,
  before: number,
  filter: StreamFilter = {},
): Steps<StreamTable> {
  let { streams, streamBytes, forgottenBefore, floors } = table;
  let leafCount = 0;
  for (const names of table.streams.keysBelow(byLastEntry, toNameRange(filter), before)) {
    const { rest, removedEntries } = streams.extract(names);
    streams = rest;
    floors = floors.withoutAll(names.map(stream => toFloorKey({ stream })));
    for (const [, record] of removedEntries) {
      streamBytes -= weighStream(record);
      if (!isFiltered(filter)) forgottenBefore = Math.max(forgottenBefore, record.last + 1);
    }
    if (++leafCount % leavesPerStep === 0) yield;
  }
  return { streams, streamBytes, forgottenBefore, floors };
}

/** Like `forgetStreams`, but also removes the floors that a trim to `before` replaces. */
export function* trimTable(
  table: StreamTable,
  before: number,
  filter: StreamFilter = {},
): Steps<StreamTable> {
  const rest = yield* forgetStreams(table, before, filter);
  const range = toNameRange({ prefix: toFloorKey(filter) });
  let { floors } = rest;
  for (const keys of rest.floors.keysBelow(byFloor, range, before + 1)) {
    floors = floors.withoutAll(keys);
    yield;
  }
  return { ...rest, floors };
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
