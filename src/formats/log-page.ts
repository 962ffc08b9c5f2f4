import type { ValueOf } from '../common/codec/codec.ts';
import {
  byteString,
  bytes,
  count,
  enumeration,
  fields,
  float,
  list,
  optional,
  refined,
  text,
} from '../common/codec/codecs.ts';

/* Committed log entries, as a server sends them to a continuous backup and as that stores them. */

const entryCodec = fields({
  index: count(),
  term: count(),
  wallMs: float,
  kind: enumeration('noop', 'command'),
  payload: bytes(),
});

const segmentFields = {
  entries: list(entryCodec, { max: Number.MAX_SAFE_INTEGER }),
  /** The newest state hash that a majority shares. Its index can be outside these entries. */
  checkpoint: optional(fields({ scheme: count(), index: count(), hash: byteString() })),
};

export const logSegmentCodec = fields(segmentFields);
export const logPageCodec = fields({
  clusterId: refined(
    text({ max: 256 }),
    id => /^[\w-]+$/.test(id),
    'the cluster ID is not a folder name',
  ),
  appliedIndex: count(),
  /** The term of the entry that precedes the page. Absent if the log does not continue from it. */
  previousTerm: optional(count()),
  ...segmentFields,
});

export type LogSegment = ValueOf<typeof logSegmentCodec>;
export type LogPage = ValueOf<typeof logPageCodec>;

/** How long a server waits for a new entry before it sends an empty page. */
export const logPageWaitMs = 1000;
