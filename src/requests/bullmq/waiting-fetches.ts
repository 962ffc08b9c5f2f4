import {
  type BullOperation,
  type EventPage,
  type FetchWait,
  hasOnlyDelays,
  wakingEvents,
} from '../../api/bullmq/requests.ts';
import type { Transaction } from '../../machines/runtime/transaction.ts';
import type { EventPoller, WatchingClient } from './event-poller.ts';

export type FetchOperation = Extract<BullOperation, { readonly op: 'bullmq.fetch' }>;

/** Receives the time of the add on its client's clock. */
type Release = (addedAtMs: number) => void;

/** How far an add's time may advance that of its fetch, which the fetch's own transit has delayed. */
const transitMaxMs = 50;

/**
 * Holds the fetches of idle workers until a job may be ready. An add that passes through the same
 * gateway or client releases a fetch at once, so that both share a log entry. Any other job
 * releases one with its event.
 */
export class WaitingFetches {
  readonly #poller: EventPoller;
  /** In the order of arrival. */
  readonly #releasesByQueue = new Map<string, Set<Release>>();

  constructor(poller: EventPoller) {
    this.#poller = poller;
  }

  /**
   * Waits, and returns the fetch to send now. There is none if `signal` has aborted, or if only
   * delayed jobs were added.
   */
  async wait(
    client: WatchingClient,
    operation: FetchOperation,
    wait: FetchWait,
    signal: AbortSignal,
    arrivedAtMs = performance.now(),
  ): Promise<{ readonly page: EventPage; readonly fetch?: FetchOperation }> {
    const { queue } = operation;
    const released = new AbortController();
    let addedAtMs = 0;
    const release: Release = atMs => {
      addedAtMs = atMs;
      released.abort(null);
    };
    const releases = this.#releasesByQueue.get(queue) ?? new Set();
    this.#releasesByQueue.set(queue, releases.add(release));
    try {
      const poll = { ...wait, queue, names: wakingEvents.none };
      const page = await this.#poller.poll(client, poll, signal, released.signal);
      if (signal.aborted || hasOnlyDelays(page)) return { page };
      const nowMs = operation.atMs + Math.floor(performance.now() - arrivedAtMs);
      // A job must not appear to start before it was added.
      addedAtMs ||= page.events.at(-1)?.atMs ?? 0;
      const atMs = Math.max(nowMs, Math.min(addedAtMs, nowMs + transitMaxMs));
      return { page, fetch: { ...operation, atMs } };
    } finally {
      this.#remove(queue, release);
    }
  }

  /** Releases a fetch for each ready job that a transaction adds. Call it right after sending that. */
  announce({ success }: Transaction): void {
    if (this.#releasesByQueue.size === 0) return;
    for (const operation of success) {
      if (operation.op !== 'bullmq.add') continue;
      for (const { queue, delayMs, hasChildren } of operation.jobs) {
        const [release] = this.#releasesByQueue.get(queue) ?? [];
        if (release === undefined || delayMs > 0 || hasChildren) continue;
        this.#remove(queue, release);
        release(operation.atMs);
      }
    }
  }

  #remove(queue: string, release: Release): void {
    const releases = this.#releasesByQueue.get(queue);
    releases?.delete(release);
    if (releases?.size === 0) this.#releasesByQueue.delete(queue);
  }
}
