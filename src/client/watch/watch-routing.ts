import { type ByteString, encodeUtf8, endOfPrefix } from '../../common/codec/byte-string.ts';
import { matchesFilter } from '../../common/journal-filter.ts';
import type { Grant } from '../../machines/auth/grant.ts';
import { getJobId } from '../../machines/jobs/job.ts';
import {
  firstUserKey,
  isKeyInRange,
  isReservedKey,
  type KeyBounds,
  lockKey,
  toKeyRange,
} from '../../machines/kv/reserved.ts';
import type { WatchChange, WatchFilter, WatchName } from '../../machines/runtime/registry.ts';

/** Describes how to distribute the changes of one state machine from a shared stream. */
export type WatchRouting<Name extends WatchName> = {
  /** Returns the filter of the shared stream that can serve this filter. */
  widen(filter: WatchFilter<Name>): WatchFilter<Name>;
  /** Like `widen`, for a caller who may read only a part. Undefined if no grant covers the filter. */
  widenWithin?(filter: WatchFilter<Name>, grants: readonly Grant[]): WatchFilter<Name> | undefined;
  /**
   * Returns the journal stream to which a filter is limited. Such a watch can resume at its last
   * change however old that is, unless entries are removed.
   */
  getStream?(filter: WatchFilter<Name>): string | undefined;
  /**
   * Returns the routing key prefix of a filter. Every change that matches the filter has a routing
   * key (see `topics`) with this prefix.
   */
  topicPrefix(filter: WatchFilter<Name>): string;
  topics(change: WatchChange<Name>): readonly string[];
  /**
   * Whether the change passes the filter. Must agree with the server's filtering, in the state
   * machine's `changes` rule.
   */
  matches(filter: WatchFilter<Name>, change: WatchChange<Name>): boolean;
  revision(change: WatchChange<Name>): number;
  /** Approximate size in memory. */
  sizeBytes(change: WatchChange<Name>): number;
};

const changeOverheadBytes = 300;
/** The entire key range, including the reserved keys that store locks. */
const allKeys: KeyBounds = { start: '\0' as ByteString, end: '' as ByteString };
const userKeys: KeyBounds = { ...allKeys, start: firstUserKey };

const measureEntry = ({ data, trace = '' }: { data: Uint8Array; trace?: string }): number =>
  changeOverheadBytes + data.length + trace.length;

const findShortest = <Text extends string>(texts: readonly Text[]): Text | undefined =>
  texts.toSorted((a, b) => a.length - b.length)[0];

/** Any grant on locks allows reading their keys. */
const toReadableKeyPrefixes = ({ resource, action, prefix }: Grant): ByteString[] => {
  if (resource === 'locks') return [lockKey(prefix)];
  return resource === 'keys' && action === 'read' && prefix !== '' ? [encodeUtf8(prefix)] : [];
};

const isWithin = ({ start, end }: KeyBounds, prefix: ByteString): boolean =>
  start.startsWith(prefix) && end !== '' && end <= endOfPrefix(prefix);

const jobRouting: WatchRouting<'jobs'> = {
  widen: () => ({ queue: undefined, id: undefined }),
  // A filter of jobs has no prefix, so the watches of one queue share.
  widenWithin: ({ queue }) => (queue === undefined ? undefined : { queue, id: undefined }),
  topicPrefix: ({ queue = '', id }) => (id === undefined ? `queue:${queue}` : `id:${id}`),
  topics: job => [`queue:${job.queue}`, `id:${getJobId(job)}`],
  matches: ({ queue, id }, job) =>
    (queue === undefined || queue === job.queue) && (id === undefined || id === getJobId(job)),
  revision: ({ place }) => place,
  sizeBytes: () => changeOverheadBytes,
};

export const watchRouting: { readonly [Name in WatchName]: WatchRouting<Name> } = {
  keys: {
    // Only admins may read all reserved keys, so other watches share a stream without them.
    widen: ({ start, withPrevious }) => ({
      ...(isReservedKey(start) ? allKeys : userKeys),
      puts: true,
      deletes: true,
      withPrevious,
    }),
    widenWithin: (filter, grants) => {
      const start = findShortest(
        grants.flatMap(toReadableKeyPrefixes).filter(prefix => isWithin(filter, prefix)),
      );
      const events = { puts: true, deletes: true, withPrevious: filter.withPrevious };
      return start === undefined ? undefined : { start, end: endOfPrefix(start), ...events };
    },
    topicPrefix: findCommonPrefix,
    topics: ({ key }) => [key],
    matches: (filter, { key, item }) =>
      (item === undefined ? filter.deletes : filter.puts) && isKeyInRange(toKeyRange(filter), key),
    revision: ({ revision }) => revision,
    sizeBytes: ({ key, item, previous }) =>
      changeOverheadBytes + key.length + (item?.bytes ?? 0) + (previous?.bytes ?? 0),
  },
  jobs: jobRouting,
  'jobs.details': {
    ...jobRouting,
    sizeBytes: ({ progress, result, ended }) =>
      changeOverheadBytes + (progress ?? result ?? ended?.error ?? '').length,
  },
  bullmq: {
    widen: () => ({ queue: undefined }),
    widenWithin: ({ queue }) => (queue === undefined ? undefined : { queue }),
    topicPrefix: ({ queue = '' }) => queue,
    topics: ({ queue }) => [queue],
    matches: ({ queue }, event) => queue === undefined || queue === event.queue,
    revision: ({ cursor }) => cursor,
    sizeBytes: ({ fields }) =>
      fields.reduce((sum, { length }) => sum + length, changeOverheadBytes),
  },
  journal: {
    widen: () => ({}),
    topicPrefix: () => '',
    topics: () => [''],
    matches: () => true,
    revision: ({ seq }) => seq,
    sizeBytes: measureEntry,
  },
  'journal.select': {
    widen: ({ history }) => ({ stream: undefined, prefix: undefined, sinceMs: undefined, history }),
    widenWithin: ({ stream, prefix: own, history }, grants) => {
      const readable = grants.filter(
        ({ resource, action, prefix }) =>
          resource === 'journal' && action === 'read' && (stream ?? own)?.startsWith(prefix),
      );
      const prefix = findShortest(readable.map(grant => grant.prefix));
      return prefix ? { stream: undefined, prefix, sinceMs: undefined, history } : undefined;
    },
    getStream: ({ stream }) => stream,
    topicPrefix: ({ stream, prefix }) => stream ?? prefix ?? '',
    topics: ({ stream = '' }) => [stream],
    matches: matchesFilter,
    revision: ({ seq }) => seq,
    sizeBytes: measureEntry,
  },
  auth: {
    widen: () => ({}),
    topicPrefix: () => '',
    topics: () => [''],
    matches: () => true,
    revision: ({ revision }) => revision,
    sizeBytes: () => changeOverheadBytes,
  },
  services: {
    widen: () => ({}),
    topicPrefix: () => '',
    topics: () => [''],
    matches: () => true,
    revision: ({ changes }) => changes,
    sizeBytes: () => changeOverheadBytes,
  },
};

/** Returns a prefix of all keys in the range. */
function findCommonPrefix({ start, end }: KeyBounds): string {
  if (end === endOfPrefix(start)) return start;
  let length = 0;
  while (length < start.length && start[length] === end[length]) length += 1;
  return start.slice(0, length);
}
