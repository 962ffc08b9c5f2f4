import type { Look } from './observation.ts';
import type { Word } from './systems.ts';

/**
 * The effect of a partition on one system. Timestamps are relative to the start of the partition.
 */
export type Figures = {
  /** Periods without an acknowledged write during the partition. */
  readonly gaps: readonly Gap[];
  readonly newLeaders: readonly Reign[];
  readonly terms: number;
  /** Time from healing until all servers follow a stable leader, or undefined on timeout. */
  readonly recoveryMs: number | undefined;
};
export type Gap = { readonly atMs: number; readonly lengthMs: number };
type Reign = { readonly atMs: number; readonly id: string; readonly term: number };
/** The start and end of a partition. */
export type Times = { readonly cutAtMs: number; readonly mendedAtMs: number };

/** Shorter gaps are ignored, because they also occur on a busy machine without a partition. */
const gapMinMs = 500;

export function gapsOf(acknowledgedAtMs: readonly number[], { cutAtMs, mendedAtMs }: Times): Gap[] {
  const within = acknowledgedAtMs.filter(atMs => atMs > cutAtMs && atMs < mendedAtMs);
  const begins = [cutAtMs, ...within];
  return begins
    .map((beginMs, place) => ({
      ...{ atMs: beginMs - cutAtMs, lengthMs: (within[place] ?? mendedAtMs) - beginMs },
    }))
    .filter(({ lengthMs }) => lengthMs >= gapMinMs);
}

export function reignsOf(
  looks: readonly Look[],
  { cutAtMs }: Times,
): Pick<Figures, 'newLeaders' | 'terms'> {
  const words = looks.flatMap(look => look.words.map(word => ({ ...word, ...look })));
  const termBefore = highest(words.filter(({ atMs }) => atMs <= cutAtMs).map(({ term }) => term));
  const leaders = words.filter(({ isLeader, term }) => isLeader && term > termBefore);
  return {
    newLeaders: leaders
      .filter(({ term }, place) => leaders.findIndex(word => word.term === term) === place)
      .map(({ atMs, id, term }) => ({ atMs: atMs - cutAtMs, id, term })),
    terms: highest(words.map(({ term }) => term)) - termBefore,
  };
}

/**
 * Returns the time since which all servers have followed one leader and have had every entry
 * applied before the partition healed. Returns undefined if they have not recovered.
 */
export function wholeSince(
  looks: readonly Look[],
  count: number,
  mendedAtMs: number,
): number | undefined {
  const before = looks.filter(({ atMs }) => atMs <= mendedAtMs);
  const appliedIndex = highest(before.flatMap(({ words }) => words.map(word => word.appliedIndex)));
  const isWhole = ({ words }: Look): boolean =>
    leaderOf(words, count) !== undefined && words.every(word => word.appliedIndex >= appliedIndex);
  // Ignore samples in which a server did not respond in time.
  const after = looks.slice(before.length).filter(({ words }) => words.length === count);
  const broken = after.findLastIndex(look => !isWhole(look));
  return broken === -1 ? after[0] && mendedAtMs : after[broken + 1]?.atMs;
}

/** Returns the leader if all servers agree on it. */
export function leaderOf(words: readonly Word[], count: number): string | undefined {
  const [first] = words;
  const isAgreed = words.every(
    ({ term, leader }) => leader !== undefined && leader === first?.leader && term === first.term,
  );
  return isAgreed && words.length === count
    ? words.find(({ isLeader }) => isLeader)?.id
    : undefined;
}

const highest = (numbers: readonly number[]): number =>
  numbers.reduce((most, number) => Math.max(most, number), 0);
