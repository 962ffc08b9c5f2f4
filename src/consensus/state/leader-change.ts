import { type Replica, usesTree } from './replica.ts';
import type { MonotonicMs } from './types.ts';

const hasLeaderChanged = ({ contacts: { leaderChange }, term, leader }: Replica): boolean =>
  leaderChange.term !== term || leaderChange.leader !== leader;

/** Runs after every event to record a new term, a new leader or the loss of one. */
export function recordLeaderChange(replica: Replica, now: MonotonicMs): void {
  const { term, leader } = replica;
  if (hasLeaderChanged(replica)) replica.contacts.leaderChange = { term, leader, since: now };
}

/** Returns for how long this server has had the same term and the same leader, or none. */
export const getMsSinceLeaderChange = (replica: Replica, now: MonotonicMs): number =>
  hasLeaderChanged(replica) ? 0 : now - replica.contacts.leaderChange.since;

/** Whether a large cluster changed its leader so recently that the tree is still being rebuilt. */
export const isTreeForming = (replica: Replica, now: MonotonicMs): boolean =>
  usesTree(replica) && getMsSinceLeaderChange(replica, now) < 2 * replica.timings.electionTimeoutMs;
