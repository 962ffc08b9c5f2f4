const samplesMax = 16;
/** The first sample includes the handshakes, so a useful median needs two more. */
const settledCount = 3;
/** The margin for noise halves with each sample, down to half of a round trip between two zones. */
const marginMs = { first: 20, min: 0.5 };
const marginShare = 0.25;

/** The latest round trips to one server or gateway. It holds the one rule for which is nearer. */
export class RoundTrips {
  /** Infinite without a sample. */
  lowestMs = Number.POSITIVE_INFINITY;
  medianMs = Number.POSITIVE_INFINITY;
  #samples: readonly number[] = [];

  get isSettled(): boolean {
    return this.#samples.length >= settledCount;
  }

  record(durationMs: number): void {
    this.#samples = [...this.#samples, durationMs].slice(-samplesMax);
    const sorted = this.#samples.toSorted((a, b) => a - b);
    this.lowestMs = sorted[0] ?? durationMs;
    this.medianMs = sorted[sorted.length >> 1] ?? durationMs;
  }

  /**
   * Whether the usual round trip is clearly shorter than the other's best. Load raises the median
   * more than the minimum, so busy servers on one machine stay equally near.
   */
  isNearerThan(other: RoundTrips): boolean {
    const count = Math.min(this.#samples.length, other.#samples.length);
    const noiseMs = Math.max(marginMs.min, marginMs.first / 2 ** (count - 1));
    return (1 + marginShare) * this.medianMs + noiseMs < other.lowestMs;
  }
}
