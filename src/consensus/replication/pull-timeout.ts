import { isLinkUp, type Replica } from '../state/replica.ts';
import type { Peer } from '../state/replica-state.ts';
import type { MonotonicMs, NodeId, PullBatch } from '../state/types.ts';

/*
 * Adaptive timeout for a sync source. A large entry can take seconds on a slow link, and old
 * entries must be read from disk. A follower that switched sources after one heartbeat would never
 * receive them. The timeout is therefore twice the source's recent latency, similar to TCP's (RFC
 * 6298). Batches that arrive after the follower has switched count as samples too.
 */

/** How long a latency sample stays valid. Also caps the adaptive timeout. */
const sampleLifetimeMs = 10_000;

/**
 * Starts measuring how long the sync source takes to deliver entries, unless a measurement is
 * already running. Call it when a peer is known to have entries that we lack.
 */
export function startLatencySample(replica: Replica, source: NodeId, now: MonotonicMs): void {
  const latency = replica.peers.get(source)?.latency;
  if (latency === undefined) return;
  if (latency.waitingSince === undefined || now - latency.waitingSince > sampleLifetimeMs)
    latency.waitingSince = now;
}

/** Records the latency of a batch, even if its stream has been abandoned. */
export function recordBatchLatency(
  { latency }: Peer,
  { entries }: PullBatch,
  now: MonotonicMs,
): void {
  if (entries.length === 0 || latency.waitingSince === undefined) return;
  const latencyMs = now - latency.waitingSince;
  latency.waitingSince = undefined;
  // Track the recent peak latency: ignore samples below half the current estimate until it expires.
  // Other samples renew the estimate, so that it does not expire between two slow batches.
  if (latencyMs < latency.latencyMs / 2 && now - latency.sampledAt < sampleLifetimeMs) return;
  latency.latencyMs = latencyMs;
  latency.sampledAt = now;
}

/** Returns how long to wait for entries from the source; `minTimeoutMs` if its link is down. */
export function getPullTimeoutMs(
  replica: Replica,
  source: NodeId,
  minTimeoutMs: number,
  now: MonotonicMs,
): number {
  const peer = replica.peers.get(source);
  if (peer === undefined || !isLinkUp(replica, source, now)) return minTimeoutMs;
  const latencyMs = now - peer.latency.sampledAt > sampleLifetimeMs ? 0 : peer.latency.latencyMs;
  // Allow at least a round trip. A follower with a diverged log receives only refusals at first, so
  // it has no latency sample and would otherwise abandon every distant source too early.
  const expectedMs = Math.max(latencyMs, peer.roundTripMs);
  return Math.max(minTimeoutMs, Math.min(sampleLifetimeMs, 2 * expectedMs));
}
