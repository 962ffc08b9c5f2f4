import { linkTimeoutMs, type Replica } from '../state/replica.ts';
import type { Peer } from '../state/replica-state.ts';
import type { MonotonicMs, NodeId, PullBatch } from '../state/types.ts';

/*
 * How long a source may let us wait for entries that are there. Over a slow line one of megabytes
 * takes seconds, and an old one has to be read from a disk: who left each source after a heartbeat
 * would go round among them, and never get any. So what a source has needed lately counts twice, as
 * TCP counts what an answer has needed (RFC 6298), also when it came after we had left.
 */

/** So long it is remembered; and no source is waited for longer. */
const memoryMs = 10_000;

/** Somebody has more than we: from now on the source owes us entries, unless it does already. */
export function expectEntries(replica: Replica, source: NodeId, now: MonotonicMs): void {
  const pace = replica.peers.get(source)?.pace;
  if (pace === undefined) return;
  if (pace.owedSince === undefined || now - pace.owedSince > memoryMs) pace.owedSince = now;
}

/** A batch has come, perhaps on a stream that we have left. */
export function noteBatch({ pace }: Peer, { entries }: PullBatch, now: MonotonicMs): void {
  if (entries.length === 0 || pace.owedSince === undefined) return;
  const neededMs = now - pace.owedSince;
  pace.owedSince = undefined;
  // What is about as long keeps the memory fresh: else it would end between two of them.
  if (neededMs < pace.neededMs / 2 && now - pace.neededAt < memoryMs) return;
  pace.neededMs = neededMs;
  pace.neededAt = now;
}

/** For how long it may send nothing, if it is there at all. */
export function patienceMs(
  { peers, timings }: Replica,
  source: NodeId,
  atLeastMs: number,
  now: MonotonicMs,
): number {
  const peer = peers.get(source);
  if (peer === undefined || now - peer.confirmedAt >= linkTimeoutMs(timings)) return atLeastMs;
  const neededMs = now - peer.pace.neededAt > memoryMs ? 0 : peer.pace.neededMs;
  // No answer comes sooner than a round trip. A follower whose log has diverged is first sent
  // refusals, not entries: if it left before they came, it would never learn any source's pace.
  const expectedMs = Math.max(neededMs, peer.roundTripMs);
  return Math.max(atLeastMs, Math.min(memoryMs, 2 * expectedMs));
}
