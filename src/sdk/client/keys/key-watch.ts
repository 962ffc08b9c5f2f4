import { ClusterError } from '../../../common/errors/cluster-error.ts';
import {
  followChanges,
  type StreamOptions,
  type Subscription,
  subscribe,
} from '../../session/subscription.ts';
import { callFields } from '../arguments/call-options.ts';
import {
  all,
  boolean,
  exactOptional,
  exclusive,
  integer,
  nonEmptyText,
  object,
  optional,
} from '../arguments/checks.ts';
import type { ClientSession, KeyEventBody, KeyPageBody } from '../transport/transport.ts';
import { followPages, readKeyPage } from './key-pages.ts';
import { hasKeyOrRange, type KeyRange, rangeFields, rangeOfKey, selectRange } from './key-range.ts';
import { decodeItem, decodeKey, type KeyItem, type Value, type ValueFormat } from './values.ts';

export type KeyWatchOptions = ({ readonly key: string } | KeyRange) &
  StreamOptions & {
    /**
     * Starts with the changes after this revision. Defaults to the current revision. To continue a
     * watch, pass the `resumeAfter` of the last change that you processed.
     */
    readonly after?: number;
    /** Starts with a `put` for each existing key, in key order. Defaults to false. */
    readonly includeExisting?: boolean | undefined;
    /** Adds the key's previous state to each change. Defaults to false. */
    readonly includePrevious?: boolean | undefined;
  };

/** A write to a key, or its deletion or expiry. The changes of one transaction share a revision. */
export type KeyChange<Type = Value> = {
  /** Set with `includePrevious`, if the key existed. */
  readonly previous: KeyItem<Type> | undefined;
  /**
   * The `after` of a watch that misses nothing after this change. If the change is not the last of
   * its transaction, that watch repeats the transaction. Undefined while more existing keys follow.
   */
  readonly resumeAfter: number | undefined;
} & (
  | ({ readonly type: 'put' } & KeyItem<Type>)
  | {
      readonly type: 'delete';
      readonly key: string;
      readonly value: undefined;
      readonly revision: number;
    }
);

const checkOptions = all(
  object<KeyWatchOptions>(
    {
      key: exactOptional(nonEmptyText),
      ...rangeFields,
      after: exactOptional(integer(0)),
      includeExisting: optional(boolean),
      includePrevious: optional(boolean),
      ...callFields,
    },
    { from: 'use "after", with the revision before the first change' },
  ),
  hasKeyOrRange,
);
const hasOneStart = exclusive(['after', 'includeExisting'], { isOptional: true });

/** Implements `kv.watch`. */
export function watchKeys<Type>(
  session: ClientSession,
  options: KeyWatchOptions,
  format: ValueFormat<Type>,
): Subscription<KeyChange<Type>> {
  checkOptions(options, 'kv.watch: options');
  const { after, includeExisting = false, includePrevious: prev = false } = options;
  if (includeExisting) hasOneStart(options, 'kv.watch: options');
  const { key } = options as { readonly key?: string };
  const range = key === undefined ? selectRange(options as KeyRange) : rangeOfKey(key);
  const filter = { ...(key === undefined ? range : { key }), prev };

  return subscribe(session, options, async call => {
    const first = await session.readStart(call, () =>
      readKeyPage(session, { ...range, count_only: !includeExisting }, call),
    );
    if (after !== undefined && after > first.revision) {
      const message = `revision ${after} does not exist yet; the latest is ${first.revision}`;
      throw new ClusterError('future', message);
    }
    const changes = followChanges(session, call, {
      start: after ?? first.revision,
      open: (transport, cursor) => transport.watchKeys(filter, cursor, call.signal),
      decode: (event, next) => decodeChange(event, next, format),
    });
    if (!includeExisting) return changes;
    return prependExisting(followPages(session, first, range, call), changes, format);
  });
}

async function* prependExisting<Type>(
  pages: AsyncIterable<KeyPageBody>,
  changes: AsyncIterable<KeyChange<Type>[]>,
  format: ValueFormat<Type>,
): AsyncGenerator<KeyChange<Type>[], void> {
  for await (const { keys, cursor, revision } of pages) {
    yield keys.map((body, index) => {
      const resumeAfter = cursor === null && index === keys.length - 1 ? revision : undefined;
      return decodeItem(body, format, { type: 'put', previous: undefined, resumeAfter } as const);
    });
  }
  yield* changes;
}

function decodeChange<Type>(
  { event, body }: KeyEventBody,
  next: KeyEventBody | undefined,
  format: ValueFormat<Type>,
): KeyChange<Type> {
  const previous = body.prev ? decodeItem(body.prev, format) : undefined;
  const { revision } = body;
  const resumeAfter = next?.body.revision === revision ? revision - 1 : revision;
  if (event === 'put')
    return decodeItem(body, format, { type: 'put', previous, resumeAfter } as const);
  return {
    type: 'delete',
    key: decodeKey(body),
    value: undefined,
    revision,
    previous,
    resumeAfter,
  };
}
