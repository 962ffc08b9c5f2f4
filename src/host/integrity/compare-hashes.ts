import type { NodeId } from '../../consensus/state/types.ts';
import type { Checkpoint, OwnCheckpoint } from './hash-state.ts';

/** A voter and its known checkpoints, which are none if it has not reported any. */
export type VoterHashes = { readonly id: NodeId; readonly checkpoints: readonly Checkpoint[] };

export type Comparison = {
  /** With `disputed`, hashes differ, but the voters yet to report could complete a majority. */
  readonly type: 'agrees' | 'diverged' | 'noMajority' | 'disputed';
  readonly index: number;
  /** The voters whose hash differs from this server's; with `diverged`, those of the majority. */
  readonly others: readonly NodeId[];
  /** The sections in which they differ. It may be incomplete. */
  readonly sections: readonly string[];
};

type Vote = Checkpoint & { readonly id: NodeId };

/**
 * Compares a checkpoint with those of all voters at the same index. `voters` includes this server if
 * it votes. Returns undefined if too few voters have reported and none of them differs.
 */
export function compareHashes(
  own: OwnCheckpoint,
  voters: readonly VoterHashes[],
): Comparison | undefined {
  const votes = voters.flatMap(({ id, checkpoints }) => {
    const checkpoint = checkpoints.find(({ index }) => index === own.index);
    return checkpoint === undefined ? [] : [{ id, ...checkpoint }];
  });
  const [largest = []] = votes
    .map(({ hash }) => votes.filter(vote => vote.hash === hash))
    .sort((a, b) => b.length - a.length);
  const majority = Math.floor(voters.length / 2) + 1;
  if (largest.length >= majority) {
    if (largest[0]?.hash === own.hash) return toComparison('agrees', own, []);
    return toComparison('diverged', own, largest);
  }
  const differing = votes.filter(({ hash }) => hash !== own.hash);
  if (differing.length === 0) return undefined;
  const isMajorityPossible = largest.length + voters.length - votes.length >= majority;
  return toComparison(isMajorityPossible ? 'disputed' : 'noMajority', own, differing);
}

function toComparison(
  type: Comparison['type'],
  { index, sectionBytes, sectionNames }: OwnCheckpoint,
  others: readonly Vote[],
): Comparison {
  // The bytes of a version that has other sections cannot be matched to names.
  const comparable = others.filter(vote => vote.sectionBytes.length === sectionBytes.length);
  const sections = sectionNames.filter((_, offset) =>
    comparable.some(vote => vote.sectionBytes[offset] !== sectionBytes[offset]),
  );
  return { type, index, others: others.map(({ id }) => id), sections };
}
