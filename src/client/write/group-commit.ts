/** Two batches in flight keep the disks busy while the next one fills. */
const batchesInFlightMax = 2;
/** Longest delay of a batch. On high-latency links, waiting longer for an ack gains nothing. */
const lingerMaxMs = 20;

/**
 * Decides when to send the next batch of commands. A short delay costs less than many small
 * messages.
 */
export class GroupCommit {
  readonly #onDue: () => void;
  #sentAtMs = Number.NEGATIVE_INFINITY;
  #timer: NodeJS.Timeout | undefined;

  /** `onDue` is called when a delayed batch may be sent. */
  constructor(onDue: () => void) {
    this.#onDue = onDue;
  }

  /** Whether to send the queued commands now, given the commands and messages in flight. */
  isDue(
    waitingCount: number,
    { size, messageCount }: { readonly size: number; readonly messageCount: number },
  ): boolean {
    if (messageCount < batchesInFlightMax && waitingCount >= size) return true;
    const remainingMs = this.#sentAtMs + lingerMaxMs - performance.now();
    if (remainingMs <= 0) return true;
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      this.#onDue();
    }, remainingMs);
    return false;
  }

  markSent(): void {
    this.#sentAtMs = performance.now();
  }

  close(): void {
    clearTimeout(this.#timer);
  }
}
