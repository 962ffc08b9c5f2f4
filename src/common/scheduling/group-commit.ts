import { system, type Timer } from '../platform/system.ts';

/** Two batches in flight keep the disks busy while the next one fills. */
const batchesInFlightMax = 2;
/** Longest delay of a batch. On high-latency links, waiting longer for an ack gains nothing. */
const lingerMaxMs = 20;

/**
 * Decides when to send the next batch of commands. A short delay costs less than many small
 * messages.
 */
export class GroupCommit {
  readonly #onBatchDue: () => void;
  #lastSentAtMs = Number.NEGATIVE_INFINITY;
  #lingerTimer: Timer | undefined;

  /** `onDue` is called when a delayed batch may be sent. */
  constructor(onDue: () => void) {
    this.#onBatchDue = onDue;
  }

  /** Whether to send the queued commands now, given the commands and messages in flight. */
  isDue(
    waitingCount: number,
    { size, messageCount }: { readonly size: number; readonly messageCount: number },
  ): boolean {
    if (messageCount < batchesInFlightMax && waitingCount >= size) return true;
    const remainingMs = this.#lastSentAtMs + lingerMaxMs - system.now();
    if (remainingMs <= 0) return true;
    this.#lingerTimer ??= system.setTimeout(() => {
      this.#lingerTimer = undefined;
      this.#onBatchDue();
    }, remainingMs);
    return false;
  }

  markSent(): void {
    this.#lastSentAtMs = system.now();
  }

  close(): void {
    system.clearTimeout(this.#lingerTimer);
  }
}
