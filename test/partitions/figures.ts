import type { Look } from './observation.ts';
import type { Word } from './systems.ts';

/** What a cut did to a system. Moments count from its begin. */
export type Figures = {
  /** Between writes that were acknowledged, while links were lost. */
  readonly gaps: readonly Gap[];
  readonly newLeaders: readonly Reign[];
  readonly terms: number;
  /** From its end until all follow one leader for good; undefined: not in the time they had. */
  readonly recoveryMs: number | undefined;
};
export type Gap = { readonly atMs: number; readonly lengthMs: number };
type Reign = { readonly atMs: number; readonly id: string; readonly term: number };
/** Of a cut: its begin and its end. */
export type Times = { readonly cutAtMs: number; readonly mendedAtMs: number };

/** A busy machine has shorter gaps than this between its writes, cut or not. */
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

/** Since when all servers have followed one leader, and held what was applied somewhere before. */
export function wholeSince(
  looks: readonly Look[],
  count: number,
  mendedAtMs: number,
): number | undefined {
  const before = looks.filter(({ atMs }) => atMs <= mendedAtMs);
  const appliedIndex = highest(before.flatMap(({ words }) => words.map(word => word.appliedIndex)));
  const isWhole = ({ words }: Look): boolean =>
    leaderOf(words, count) !== undefined && words.every(word => word.appliedIndex >= appliedIndex);
  // Who does not answer in time says nothing of the cluster.
  const after = looks.slice(before.length).filter(({ words }) => words.length === count);
  const broken = after.findLastIndex(look => !isWhole(look));
  return broken === -1 ? after[0] && mendedAtMs : after[broken + 1]?.atMs;
}

/** Whom all servers follow. */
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
