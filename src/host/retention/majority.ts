import { clockSkewMaxMs } from '../../common/clock-skew.ts';
import type { JournalLimits } from '../../common/journal-limits.ts';
import { getVoters, quorumSize } from '../../consensus/state/quorum.ts';
import type { Host } from '../core/host.ts';

/* The time and the limits by which entries expire. No single server of several can change them. */

/** Older gossip is ignored, because its clock may have been corrected since. */
const clockAgeMaxMs = 30_000;

/** A majority of the voters has reached `earliestMs`, and a majority has not passed `latestMs`. */
export type MajorityTime = { readonly earliestMs: number; readonly latestMs: number };

/** Returns undefined unless the clocks of a majority are known. */
export function findMajorityTime(host: Host): MajorityTime | undefined {
  const [view, ownMs] = [host.view(), host.wallNow()];
  const voters = getVoters(view.config);
  const clocks = view.memberClocks(host.now()).filter(({ ageMs }) => ageMs < clockAgeMaxMs);
  const times = voters
    .flatMap(({ id }) =>
      id === view.identity.id
        ? [ownMs]
        : clocks.filter(clock => clock.id === id).map(({ wallMs, ageMs }) => wallMs + ageMs),
    )
    // Gossip arrives late, so a clock that is close to ours counts as equal.
    .map(timeMs => (Math.abs(timeMs - ownMs) <= clockSkewMaxMs ? ownMs : Math.round(timeMs)))
    .sort((a, b) => a - b);
  const quorum = quorumSize(voters.length);
  const [earliestMs, latestMs] = [times.at(-quorum), times[quorum - 1]];
  return earliestMs === undefined || latestMs === undefined ? undefined : { earliestMs, latestMs };
}

/** Returns the strictest limits that a majority of the voters accepts. An unknown voter has none. */
export function findMajorityLimits(host: Host, own: JournalLimits): JournalLimits {
  const view = host.view();
  const voters = getVoters(view.config);
  const find = (ownLimit: number | undefined, field: 'journalMaxBytes' | 'journalMaxAgeMs') =>
    voters
      .flatMap(({ id }) => (id === view.identity.id ? ownLimit : view.factOf(id)?.[field]) ?? [])
      .sort((a, b) => a - b)[quorumSize(voters.length) - 1];
  return {
    maxBytes: find(own.maxBytes, 'journalMaxBytes'),
    maxAgeMs: find(own.maxAgeMs, 'journalMaxAgeMs'),
  };
}
