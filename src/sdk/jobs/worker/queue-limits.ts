import { system } from '../../../common/platform/system.ts';
import type { JobBackend, QueueBody } from '../backend/backend.ts';

const refreshIntervalMs = 1000;

/**
 * Tracks whether a worker's queues limit their claims. A prefetched job would occupy a limited
 * queue's capacity without running, and could start in a later rate window than it was counted in.
 */
export class QueueLimits {
  readonly #backend: Pick<JobBackend, 'queue'>;
  readonly #queues: readonly string[];
  readonly #listener: { onUnlimited(): void; onError(error: unknown): void };
  #areUnlimited = false;
  #refreshesAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    backend: Pick<JobBackend, 'queue'>,
    queues: readonly string[],
    listener: { onUnlimited(): void; onError(error: unknown): void },
  ) {
    this.#backend = backend;
    this.#queues = queues;
    this.#listener = listener;
  }

  /**
   * Whether the last read found no limit; false before the first read and after a failed one. Reads
   * the settings again in the background, at most once a second.
   */
  areUnlimited(): boolean {
    if (system.now() >= this.#refreshesAtMs) this.#refresh().catch(this.#listener.onError);
    return this.#areUnlimited;
  }

  async #refresh(): Promise<void> {
    this.#refreshesAtMs = Number.POSITIVE_INFINITY;
    let areUnlimited = false;
    try {
      const queues = await Promise.all(this.#queues.map(name => this.#backend.queue(name)));
      areUnlimited = queues.every(isUnlimited);
    } finally {
      this.#areUnlimited = areUnlimited;
      this.#refreshesAtMs = system.now() + refreshIntervalMs;
    }
    if (areUnlimited) this.#listener.onUnlimited();
  }
}

const isUnlimited = (queue: QueueBody): boolean =>
  queue.rate === null &&
  queue.concurrency === null &&
  queue.group_concurrency === null &&
  !queue.group_ordered &&
  !queue.group_rate;
