import { count, fields, text } from '../../common/codec/codecs.ts';
import { persisted } from '../contract/machine.ts';

/*
 * A restore takes back journal entries. It skips every number that the lost cluster could have
 * issued, so a position alone shows whether it was taken back. It also begins a new history, as does
 * each new cluster. Only a history reveals a position from another cluster, or from before a restore
 * below feature level 19, which used the numbers again.
 */

/** A history, and the number of the last entry that it shares with the one before. */
export type HistoryStart = { readonly history: string; readonly afterSeq: number };

/** Numbers that a restore has skipped. Files, transfers and pages have a hole in their place. */
export type SkippedRange = { readonly first: number; readonly last: number };

type Journal = { readonly lastSeq: number; readonly histories: readonly HistoryStart[] };
type Skips = { readonly skipped: readonly SkippedRange[] };

/** The history of a cluster that began below feature level 18, until its first restore. */
const firstHistory = '0';

/** A restore continues above this number, so a cluster issues lower ones only before its first. */
const restoredSeqMin = 1e12;

/** Returns the opaque, URL-safe name of the history to which new entries belong. */
export const currentHistory = ({ histories }: Journal): string =>
  histories.at(-1)?.history ?? firstHistory;

/**
 * Returns the number of the last entry that the journal shares with `history`: Infinity for the
 * current history, and undefined for one that the journal does not descend from.
 */
export function findHistoryEnd({ histories }: Journal, history: string): number | undefined {
  const index = histories.findIndex(start => start.history === history);
  if (index < 0 && history !== firstHistory) return undefined;
  return histories[index + 1]?.afterSeq ?? Number.POSITIVE_INFINITY;
}

/**
 * Returns undefined unless a restore has taken back the position of a client that has read up to
 * `seq`. The last number of a skipped range is a valid position: it was the journal's end.
 */
export function findDivergence(
  journal: Journal & Skips,
  history: string | undefined,
  seq: number,
): { readonly lastShared: number | undefined } | undefined {
  if (history !== undefined) {
    const lastShared = findHistoryEnd(journal, history);
    if (seq > (lastShared ?? 0)) return { lastShared };
  }
  const range = findSkipped(journal, seq);
  if (range === undefined || seq === range.last) return undefined;
  // A higher number can come from the restore of an older backup, which shares fewer entries.
  return { lastShared: seq < restoredSeqMin ? range.first - 1 : undefined };
}

/** Returns the skipped range that contains `seq`, if any. */
export const findSkipped = ({ skipped }: Skips, seq: number): SkippedRange | undefined =>
  skipped.find(({ first, last }) => first <= seq && seq <= last);

/** Returns the first number from `seq` on that no restore has skipped. */
export const skipUnused = ({ skipped }: Skips, seq: number): number =>
  skipped.reduce((next, { first, last }) => (first <= next && next <= last ? last + 1 : next), seq);

/** Counts the numbers from `first` to `last` that no restore has skipped. */
export const countUsed = ({ skipped }: Skips, first: number, last: number): number =>
  skipped.reduce(
    (sum, range) => sum - countRange(Math.max(first, range.first), Math.min(last, range.last)),
    countRange(first, last),
  );

const countRange = (first: number, last: number): number => Math.max(0, last - first + 1);

/** Begins a history that is named after `floor`, which differs for every restore. */
export const beginHistory = <State extends Journal>(journal: State, floor: number): State => ({
  ...journal,
  histories: [...journal.histories, { history: floor.toString(36), afterSeq: journal.lastSeq }],
});

/** Gives a new cluster its own history, which shares no entry with that of any other cluster. */
export const beginFirstHistory = <State extends Journal>(journal: State, history: string): State =>
  journal.histories.length > 0 ? journal : { ...journal, histories: [{ history, afterSeq: 0 }] };

/** One row per restore, of which the log index allows about 2,000 in succession. */
export const historiesSection = persisted({
  row: fields({ history: text({ max: 16 }), afterSeq: count() }),
  capture: (histories: readonly HistoryStart[]) => histories,
  restore: rows => rows,
});

export const skippedSection = persisted({
  row: fields({ first: count(), last: count() }),
  capture: (skipped: readonly SkippedRange[]) => skipped,
  restore: rows => rows,
});
