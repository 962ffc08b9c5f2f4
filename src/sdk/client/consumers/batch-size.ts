/** Two halves cover a failed batch, so the size does not grow before the bad entry is reached. */
const successesMin = 2;
const successesMax = 512;
const patienceGrowth = 4;

/**
 * The number of entries that a consumer's batches aim at. It halves after a failure, and doubles after
 * a series of full batches. The series gets longer each time that the doubled size fails.
 */
export class BatchSize {
  readonly #max: number;
  #value: number;
  #successes = 0;
  #requiredSuccesses = successesMin;
  #hasJustGrown = false;

  constructor(max: number) {
    this.#max = max;
    this.#value = max;
  }

  get value(): number {
    return this.#value;
  }

  recordFailure(count: number): void {
    if (this.#hasJustGrown)
      this.#requiredSuccesses = Math.min(successesMax, patienceGrowth * this.#requiredSuccesses);
    this.#resize(Math.ceil(count / 2));
  }

  /** Records the success of a batch that the size has limited. */
  recordSuccess(): void {
    if (this.#hasJustGrown) this.#requiredSuccesses = successesMin;
    this.#hasJustGrown = false;
    this.#successes += 1;
    if (this.#successes >= this.#requiredSuccesses)
      this.#resize(Math.min(this.#max, 2 * this.#value));
  }

  #resize(value: number): void {
    this.#hasJustGrown = value > this.#value;
    this.#value = value;
    this.#successes = 0;
  }
}
