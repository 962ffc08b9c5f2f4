import type { Fact, NodeId, Position } from '../../consensus/state/types.ts';
import { assertInvariant } from '../core/failure.ts';

/** The state that is currently on a server's disk. */
export type DurableState = {
  /** Returns whether the entry at `position` is in the durable log or covered by a snapshot. */
  holdsDurably(position: Position): boolean;
  readonly durableVote: { readonly term: number; readonly vote: NodeId | undefined };
};

/**
 * Asserts that the log position, term and vote that a server gossips are on its disk (rules 1 and 2
 * in docs/internals/protocol.md).
 */
export function assertDurable(disk: DurableState, fact: Fact): void {
  const { durableVote } = disk;
  const { owner, durable, term, vote } = fact;
  const isEntryOnDisk = durable.index === 0 || disk.holdsDurably(durable);
  assertInvariant(
    isEntryOnDisk,
    `rule 1: ${owner} reports entry ${durable.index} as durable, but it is not on disk`,
  );
  const isVoteOnDisk = durableVote.term === term && durableVote.vote === vote;
  assertInvariant(
    isVoteOnDisk,
    `rule 2: ${owner} sent term ${term} and vote ${vote} before persisting them`,
  );
}
