import type { ByteString } from '../../common/codec/byte-string.ts';
import type { Draft } from '../contract/draft.ts';
import { appended, type Change, linkAfter } from './history.ts';
import { internedType } from './item.ts';
import { allOfLease, detached, moved, withoutLease } from './lease-index.ts';
import { keyBytes, sumKeyBytes } from './memory.ts';
import type { KeyRecord, KeyVersion, Tombstone, VersionLink } from './record.ts';
import { type KeysState, keysSlot, newestRevision, trimmed } from './state.ts';

/*
 * All changes of one transaction share one revision. Keys change immediately, so that the next
 * operation sees them. The history is updated at commit, with one change per key.
 */

type Notes = {
  /** The revision that this transaction creates if it changes any key. */
  readonly revision: number;
  /** Index of the transaction's first change in `History.changes`. */
  readonly firstPlace: number;
  readonly changes: Change[];
  /** Number of keys that the transaction has scanned in ranges. */
  looked: number;
};

function newNotes(draft: Draft): Notes {
  const before = draft.before(keysSlot);
  const firstPlace = before.history.changes.end;
  return { revision: newestRevision(before) + 1, firstPlace, changes: [], looked: 0 };
}

const notesOf = (draft: Draft): Notes => draft.notes(keysSlot, newNotes);

/** Returns the transaction's revision, or the latest revision if it has changed nothing yet. */
export function revisionNow(draft: Draft): number {
  const { revision, changes } = notesOf(draft);
  return changes.length > 0 ? revision : revision - 1;
}

/** Maximum keys that a transaction may scan or delete, because apply blocks every server. */
export const lookedAtMax = 100_000;

/** Counts scanned keys, and aborts the transaction if they exceed the limit. */
export function look(draft: Draft, count: number): void {
  const notes = notesOf(draft);
  notes.looked += count;
  draft.demand(notes.looked <= lookedAtMax, 'rangeTooLarge');
}

/** Records a change to a key, and returns the link from its new version to the previous one. */
function touch(
  draft: Draft,
  key: ByteString,
  now: KeyVersion | undefined,
  isDelete: boolean,
): VersionLink {
  const { revision, firstPlace, changes } = notesOf(draft);
  if (now?.modRevision === revision) {
    // This transaction already changed the key, so keep the original `before` version.
    const noted = changes[now.place - firstPlace];
    if (noted !== undefined) changes[now.place - firstPlace] = { ...noted, isDelete };
    return now;
  }
  const place = firstPlace + changes.length;
  if (changes.length === 0) draft.finally(seal);
  changes.push({ key, before: now, isDelete });
  return linkAfter(draft.get(keysSlot).history, now, { modRevision: revision, place });
}

function seal(draft: Draft): void {
  const { changes } = notesOf(draft);
  const { keys, deleted, history: past, limits, attached, liveBytes } = draft.get(keysSlot);
  const history = appended(past, draft.at.nowMs, changes);
  draft.set(keysSlot, trimmed({ keys, deleted, history, limits, attached, liveBytes }));
}

/** Writes a key whose current record is `existing`. The caller must clean up its previous lease. */
export function write(
  draft: Draft,
  key: ByteString,
  known: KeyRecord | undefined,
  { value, type, lease, token }: Pick<KeyRecord, 'value' | 'type' | 'lease' | 'token'>,
): KeyRecord {
  const { keys, deleted, history, limits, attached, liveBytes } = draft.get(keysSlot);
  const stone = known === undefined ? deleted.get(key) : undefined;
  const { modRevision, place, jump, depth } = touch(draft, key, known ?? stone, false);
  const record: KeyRecord = {
    value,
    type: internedType(type),
    version: (known?.version ?? 0) + 1,
    createRevision: known?.createRevision ?? modRevision,
    modRevision,
    lease,
    token,
    place,
    jump,
    depth,
  };
  // Avoid `...state`: repeated spreads create a new hidden class each time, which is slow in V8.
  draft.set(keysSlot, {
    keys: keys.with(key, record),
    deleted: stone === undefined ? deleted : deleted.without(key),
    history,
    limits,
    attached: moved(attached, key, { before: known?.lease ?? 0, after: lease }),
    liveBytes: liveBytes + keyBytes(key, record) - keyBytes(key, known),
  });
  return record;
}

type Gone = readonly (readonly [ByteString, KeyRecord])[];

/** Deletes existing keys, which must be in ascending order. */
export function erase(draft: Draft, gone: Gone): void {
  const { keys, attached } = draft.get(keysSlot);
  const rest = keys.withoutAll(gone.map(([key]) => key));
  bury(draft, gone, { keys: rest, attached: detached(attached, gone) });
}

/** Deletes and returns all keys attached to a lease. */
export function eraseOfLease(draft: Draft, lease: number): Gone {
  const { keys, attached } = draft.get(keysSlot);
  const hanging = allOfLease(attached, lease);
  if (hanging.length === 0) return [];
  const { rest, taken } = keys.extract(hanging);
  const gone = taken as Gone;
  bury(draft, gone, { keys: rest, attached: withoutLease(attached, lease) });
  return gone;
}

function bury(draft: Draft, gone: Gone, rest: Pick<KeysState, 'keys' | 'attached'>): void {
  const stones = gone.map(([key, record]): readonly [ByteString, Tombstone] => {
    const { modRevision, place, jump, depth } = touch(draft, key, record, true);
    return [key, { value: undefined, modRevision, place, jump, depth }];
  });
  const { keys, attached } = rest;
  const { deleted, history, limits, liveBytes } = draft.get(keysSlot);
  draft.set(keysSlot, {
    keys,
    deleted: deleted.withAll(stones),
    history,
    limits,
    attached,
    liveBytes: liveBytes - sumKeyBytes(gone),
  });
}
