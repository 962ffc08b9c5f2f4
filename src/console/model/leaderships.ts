import type { Cluster } from './cluster-types.ts';
import type { Sample } from './samples.ts';

export type Leadership = Cluster['leaders'][number] & { readonly toMs: number };

/**
 * Adds the time until which each leader is known to have led. The servers report only when a term
 * began, and a leadership can end long before the next one, unless it ends by a transfer.
 */
export const listLeaderships = (
  leaders: Cluster['leaders'],
  samples: readonly Pick<Sample, 'atMs' | 'leaderTerm'>[],
): Leadership[] =>
  leaders.map((term, index) => {
    const next = leaders[index + 1];
    if (next?.transfer) return { ...term, toMs: Date.parse(next.since) };
    const lastSeen = samples.findLast(({ leaderTerm }) => leaderTerm === term.term);
    return { ...term, toMs: Math.max(lastSeen?.atMs ?? 0, Date.parse(term.since)) };
  });
