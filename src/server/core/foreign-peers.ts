import type { Foreigner } from '../../transport/peer/transport.ts';

export type MetForeigner = Foreigner & { readonly lastMetWallMs: number };
type RememberedForeigner = MetForeigner & { readonly toldAtMs: number };

/** Any host can connect, so the list is bounded. The least recently seen peer is evicted. */
const rememberedMax = 16;
/** Foreign peers retry constantly, so each is logged at most once per interval. */
const tellIntervalMs = 60_000;
/** A peer not seen for this long has stopped or been reconfigured, and is no longer listed. */
const forgetAfterMs = 5 * tellIntervalMs;

/** Tracks recently seen servers of other clusters, which indicate a misconfigured address. */
export class Foreigners {
  readonly #met = new Map<string, RememberedForeigner>();

  /** Records contact with a foreign peer and returns whether it should be logged. */
  note(foreigner: Foreigner, nowMs = Date.now()): boolean {
    const { server, clusterId, isAnswer } = foreigner;
    const key = JSON.stringify([server, clusterId, isAnswer]);
    const known = this.#met.get(key);
    const isNews = known === undefined || nowMs - known.toldAtMs >= tellIntervalMs;
    const toldAtMs = isNews ? nowMs : known.toldAtMs;
    // Reinsert the peer to keep the map ordered by last contact.
    this.#met.delete(key);
    this.#met.set(key, { ...foreigner, lastMetWallMs: nowMs, toldAtMs });
    const [oldest] = this.#met.keys();
    if (this.#met.size > rememberedMax && oldest !== undefined) this.#met.delete(oldest);
    return isNews;
  }

  recent(nowMs = Date.now()): readonly MetForeigner[] {
    return [...this.#met.values()]
      .filter(({ lastMetWallMs }) => nowMs - lastMetWallMs < forgetAfterMs)
      .map(({ toldAtMs: _, ...foreigner }) => foreigner);
  }
}
