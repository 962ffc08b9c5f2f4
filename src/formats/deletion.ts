import type { BatchTransform } from './journal-batch.ts';

/*
 * An archive deletes entries only by these two types, never by a size or an age. Only
 * `host/journal/deletions.ts` creates them, from a replicated state.
 */

declare const permission: unique symbol;

/** Permits the deletion of the entries before a sequence number. */
export type JournalFloor = {
  readonly [permission]: true;
  readonly before: number;
  /** False for a peer's snapshot from below feature level 16, whose log recorded no expiry. */
  readonly isCommitted: boolean;
};

/** Replaces the entries that a committed state hides by holes. */
export type HiddenEntryRemover = BatchTransform & { readonly [permission]: true };

/** Returns a floor that is no higher than `seq`. A server may always keep more than it must. */
export const limitFloor = (floor: JournalFloor, seq: number): JournalFloor => ({
  ...floor,
  before: Math.min(floor.before, seq),
});
