import type { ForeignPeer } from '../../transport/peer/transport.ts';

export type SeenForeignPeer = ForeignPeer & { readonly lastMetWallMs: number };
type TrackedPeer = SeenForeignPeer & { readonly loggedAtMs: number };

/**
 * Maximum number of servers from other clusters to remember, since any host can connect. The least
 * recently seen is evicted.
 */
const trackedPeersMax = 16;
/** Foreign peers retry constantly, so each is logged at most once per interval. */
const logIntervalMs = 60_000;
/** A peer not seen for this long has stopped or been reconfigured, and is no longer listed. */
const forgetAfterMs = 5 * logIntervalMs;

/** Tracks recently seen servers of other clusters, which indicate a misconfigured address. */
export class ForeignPeerTracker {
  /** Called for every contact. */
  onContact: ((peer: ForeignPeer) => void) | undefined;
  readonly #peers = new Map<string, TrackedPeer>();

  /** Records contact with a foreign peer and returns whether it should be logged. */
  record(peer: ForeignPeer, nowMs = Date.now()): boolean {
    this.onContact?.(peer);
    const { server, clusterId, isAnswer } = peer;
    const key = JSON.stringify([server, clusterId, isAnswer]);
    const trackedPeer = this.#peers.get(key);
    const shouldLog = trackedPeer === undefined || nowMs - trackedPeer.loggedAtMs >= logIntervalMs;
    const loggedAtMs = shouldLog ? nowMs : trackedPeer.loggedAtMs;
    // Reinsert the peer to keep the map ordered by last contact.
    this.#peers.delete(key);
    this.#peers.set(key, { ...peer, lastMetWallMs: nowMs, loggedAtMs });
    const [oldestKey] = this.#peers.keys();
    if (this.#peers.size > trackedPeersMax && oldestKey !== undefined)
      this.#peers.delete(oldestKey);
    return shouldLog;
  }

  recent(nowMs = Date.now()): readonly SeenForeignPeer[] {
    return [...this.#peers.values()]
      .filter(({ lastMetWallMs }) => nowMs - lastMetWallMs < forgetAfterMs)
      .map(({ loggedAtMs: _, ...peer }) => peer);
  }
}
