/** Bucket counts, not cumulative. The extra last bucket counts durations above all bounds. */
export type DurationHistogram = { readonly counts: number[]; readonly sumMs: number };

/** Counts durations in buckets with fixed, inclusive upper bounds. */
export class HistogramRecorder {
  readonly #boundsMs: readonly number[];
  readonly #counts: number[];
  #sumMs = 0;

  constructor(boundsMs: readonly number[]) {
    this.#boundsMs = boundsMs;
    this.#counts = new Array<number>(boundsMs.length + 1).fill(0);
  }

  add(ms: number): void {
    let bucket = 0;
    while (ms > (this.#boundsMs[bucket] ?? Number.POSITIVE_INFINITY)) bucket += 1;
    this.#counts[bucket] = (this.#counts[bucket] ?? 0) + 1;
    this.#sumMs += ms;
  }

  snapshot(): DurationHistogram {
    return { counts: [...this.#counts], sumMs: this.#sumMs };
  }
}
