import { getVoters } from '../state/quorum.ts';
import type { Replica } from '../state/replica.ts';
import type { Fact } from '../state/types.ts';

/** The part of a server's fact that says how well it would lead. */
export type LeaderRank = Pick<Fact, 'isReplaying' | 'isDrained' | 'isSlow' | 'priority'>;

/**
 * The ranking for elections and transfers: ready, not drained, not slow, and then by priority.
 * Returns a negative number if `a` should lead rather than `b`.
 *
 * An election passes the order of the logs. A preferred server with an older log could not win, and
 * would only withhold its pre-vote from the server that can.
 */
export function compareLeaders(
  replica: Replica,
  a: LeaderRank,
  b: LeaderRank,
  logOrder = 0,
): number {
  const baseOrder = compareFlags(a.isReplaying, b.isReplaying) || logOrder;
  if (baseOrder !== 0 || hasUnrankedVoter(replica)) return baseOrder;
  return (
    compareFlags(a.isDrained, b.isDrained) ||
    compareFlags(a.isSlow, b.isSlow) ||
    (b.priority ?? 0) - (a.priority ?? 0)
  );
}

/** Whether a voter runs release 0.7.0 or earlier. Two different rankings would split the pre-vote. */
export const hasUnrankedVoter = ({ config, facts }: Replica): boolean =>
  getVoters(config).some(({ id }) => facts.has(id) && facts.get(id)?.fact.delayMs === undefined);

const compareFlags = (a = false, b = false): number => Number(a) - Number(b);
