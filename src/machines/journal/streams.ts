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
import { persisted, query } from '../contract/machine.ts';
import { needs, type Permission } from '../contract/permission.ts';
import { addMark, type DeletionMarks } from './deletion-marks.ts';
import { type Floor, toFloorKey } from './floors.ts';
import { StreamMap } from './stream-map.ts';
import type { StreamRecord } from './stream-rows.ts';

/* The table of streams. It decides conditional appends; the entries are found through the index. */

const pageMaxStreams = 1000;

const anyName = text({ max: streamNameMaxBytes });
export const streamNameCodec = refined(anyName, isStreamName, `expected ${streamNameRule}`);
export const streamFilterFields = { stream: optional(streamNameCodec), prefix: optional(anyName) };

const streamCodec = fields({ name: anyName, first: count(), last: count() });

export const streamsSection = persisted({
  row: streamCodec,
  capture: (streams: StreamMap) => streams.values(),
  restore: rows => StreamMap.empty.withLater(rows),
  extend: (streams, rows) => streams.withLater(rows),
});

export type StreamTable = {
  readonly streams: StreamMap;
  /** For each stream that overlapped a lost range, the first and last number that it may have lost. */
  readonly streamGaps: StreamMap;
  /** The streams that ended before this sequence number have left the table. */
  readonly forgottenBefore: number;
  readonly floors: PersistentMap<Floor>;
  /** The number of the latest removal, or 0 while deleted streams leave no marks. */
  readonly removalCount: number;
  readonly deletionMarks: DeletionMarks;
};

export const needsStreams = ({ stream, prefix }: StreamFilter): Permission =>
  needs.stream('read', stream ?? prefix ?? '');

const byFloor = new MinimumSearch<Floor>(({ before }) => before);
const pagesPerStep = 16;

/** Returns the range of the names that pass a filter. */
export function toNameRange({ stream, prefix = '' }: StreamFilter): TreeRange {
  if (stream !== undefined) return { start: stream, end: `${stream}\0` };
  const stem = prefix.replace(/\uffff+$/, '');
  const nextUnit = String.fromCharCode(stem.charCodeAt(stem.length - 1) + 1);
  return { start: prefix, end: stem === '' ? undefined : stem.slice(0, -1) + nextUnit };
}

/** Returns the names with a prefix, without those of the longer prefixes in a sorted list. */
export function listNameRanges(
  outer: string,
  others: readonly { readonly prefix: string }[],
): TreeRange[] {
  const ranges: TreeRange[] = [];
  const { end } = toNameRange({ prefix: outer });
  let start: string | undefined = outer;
  for (const { prefix } of others) {
    if (prefix === outer || !prefix.startsWith(outer)) continue;
    if (start === undefined || prefix < start) continue;
    ranges.push({ start, end: prefix });
    start = toNameRange({ prefix }).end;
  }
  return start === undefined ? ranges : [...ranges, { start, end }];
}

export const hasStreams = ({ streams }: StreamTable, filter: StreamFilter): boolean =>
  streams.hasAny(toNameRange(filter));

/** Removes the streams that pass a filter, or a part of its range, and end before `before`. */
export function* forgetStreams(
  table: StreamTable,
  before: number,
  filter: StreamFilter = {},
  range: TreeRange = toNameRange(filter),
): Steps<StreamTable> {
  const { removalCount } = table;
  let { streams, streamGaps, forgottenBefore, floors, deletionMarks } = table;
  let pageCount = 0;
  for (const { rest, removed } of table.streams.withoutEnded(range, before)) {
    streams = rest;
    for (const { name } of streamGaps.size > 0 ? removed : [])
      streamGaps = streamGaps.without(name);
    floors = floors.withoutAll(removed.map(({ name }) => toFloorKey({ stream: name })));
    for (const { name, last } of removalCount > 0 ? removed : []) {
      const key = toFloorKey({ stream: name });
      deletionMarks = addMark(deletionMarks, { key, last, removal: removalCount });
    }
    if (!isFiltered(filter))
      forgottenBefore = Math.max(forgottenBefore, ...removed.map(({ last }) => last + 1));
    if (++pageCount % pagesPerStep === 0) yield;
  }
  return { streams, streamGaps, forgottenBefore, floors, removalCount, deletionMarks };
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
    for (const record of table.streams.values(isStartLater ? start : prefix)) {
      const { name } = record;
      if (!name.startsWith(prefix)) break;
      if (streams.length === limit) return { streams, next: name };
      streams.push(record);
    }
    return { streams, next: undefined };
  },
});
