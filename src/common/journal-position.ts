import type { ClusterError } from './errors/cluster-error.ts';
import { createLossError, describeLostRange } from './errors/journal-loss.ts';
import type { StreamFilter } from './journal-filter.ts';

/* The positions of the journal's readers. "Losses" in docs/internals/journal.md explains them. */

/** The sequence numbers from `first` to `last`, inclusive. */
export type EntryRange = { readonly first: number; readonly last: number };

/** Tells the server which removals of entries concern a tail. */
export type TailReader = {
  /** The tail accepts the removals up to this one, or has been checked against them. */
  readonly asOf?: number | undefined;
  /** The tail also ends if the first stream of its name that began after this entry is deleted. */
  readonly beganAfter?: number | undefined;
  /** Whether the tail's position must remain an entry of its stream, so that it needs no progress. */
  readonly continuesStream?: boolean | undefined;
  readonly allowTruncated?: boolean | undefined;
  /** For a stream that tails share: reports removals by name instead of ending. */
  readonly isShared?: boolean | undefined;
  /** For such a stream: the server may leave out the entries of streams that this does not admit. */
  readonly streamBitmap?: Uint8Array | undefined;
};

/** The journal's count of removals and its end when a tail began. Empty if no leader told them. */
export type TailBounds = {
  readonly asOf?: number | undefined;
  readonly lastSeq?: number | undefined;
  /** Set for a tail that ends with its stream: it has no entry between its position and this one. */
  readonly quietThrough?: number | undefined;
};

/**
 * Returns the reader of a watch that starts at or after `quietThrough`. The tail's first read has
 * checked the earlier removals, so it can join a shared stream without asking a server again.
 */
export const toCheckedReader = (reader: TailReader, bounds: TailBounds = {}): TailReader =>
  bounds.quietThrough === undefined ? reader : { ...reader, asOf: bounds.asOf };

/** Entries up to `last` may be gone from the streams under a key, which is like that of a floor. */
export type RemovedScope = { readonly key: string; readonly last: number };

/** The server has checked a tail against the removals up to `asOf`. Only a shared one has `removed`. */
export type RemovalReport = { readonly asOf: number; readonly removed: readonly RemovedScope[] };

/** Whether a tail ends when its stream is deleted, even if it has all of that stream's entries. */
export const endsWithStream = (
  options: { readonly [Name in 'stream' | 'from' | 'after' | 'allowTruncated']?: unknown },
): boolean =>
  options.stream !== undefined &&
  (options.from ?? options.after) !== undefined &&
  !options.allowTruncated;

/** Returns the reason why the other options of a read do not go with its `after`, if there is one. */
export function findAfterConflict(
  options: {
    readonly [Name in 'after' | 'stream' | 'from' | 'order' | 'allowTruncated']?: unknown;
  },
): string | undefined {
  if (options.after === undefined) return undefined;
  if (options.stream === undefined) return 'needs "stream"';
  if (options.from !== undefined) return 'cannot be combined with "from"';
  if (options.order === 'descend') return 'needs ascending order';
  return options.allowTruncated
    ? 'cannot be combined with "allowTruncated", because it never skips an entry'
    : undefined;
}

/** The error of a reader without a position whose page is truncated. */
export function createTruncatedError(
  { stream }: StreamFilter,
  {
    truncatedStream: name = stream,
    lost,
  }: { readonly truncatedStream?: string | undefined; readonly lost?: EntryRange | undefined },
): ClusterError {
  const subject = name === undefined ? 'a selected stream' : `the stream "${name}"`;
  const cause =
    lost === undefined
      ? `${subject} has lost its first entries to a trim or to retention`
      : describeLostRange(lost.first, lost.last);
  return createLossError({
    problem: `${cause}, and this read may need them`,
    options: stream === undefined ? ['allowTruncated'] : ['after', 'allowTruncated'],
  });
}
