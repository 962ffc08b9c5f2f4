import {
  type BullOperation,
  type EventPage,
  type FetchWait,
  hasOnlyDelays,
  wakingEvents,
} from '../../api/bullmq/requests.ts';
import { AbortScope, sleep } from '../../common/platform/abort.ts';
import { system } from '../../common/platform/system.ts';
import type { Transaction } from '../../machines/runtime/transaction.ts';
import type { EventPoller, WatchingClient } from './event-poller.ts';

export type FetchOperation = Extract<BullOperation, { readonly op: 'bullmq.fetch' }>;

type Waiter = {
  /** Aborts when an add releases the fetch. */
  readonly released: AbortController;
  /** The time of that add on its client's clock. */
  addedAtMs: number;
  /** Ends the wait for a turn to watch. */
  wake?: () => void;
};

/** The waiters of one queue, each in the order of arrival. */
type Line = { readonly watching: Set<Waiter>; readonly standingBy: Set<Waiter> };

/** How far an add's time may advance that of its fetch, which the fetch's own transit has delayed. */
const transitMaxMs = 50;
/** Each event is sent once per watch, so a job must not cost a message per idle worker. */
const watchesPerQueueMax = 8;

/**
 * Holds the fetches of idle workers until a job may be ready. An add that passes through the same
 * gateway or client releases a fetch at once, so that both share a log entry. Any other job
 * releases one with its event. Only the first fetches of a queue watch its events. The others take
 * over in turn, each from its own cursor, and so miss none.
 */
export class WaitingFetches {
  readonly #poller: Pick<EventPoller, 'poll'>;
  readonly #lines = new Map<string, Line>();

  constructor(poller: Pick<EventPoller, 'poll'>) {
    this.#poller = poller;
  }

  /**
   * Waits, and returns the fetch to send now. There is none if `signal` has aborted, or if only
   * delayed jobs were added.
   */
  async wait(
    client: WatchingClient,
    operation: FetchOperation,
    { after, waitMs }: FetchWait,
    signal: AbortSignal,
    arrivedAtMs = system.now(),
  ): Promise<{ readonly page: EventPage; readonly fetch?: FetchOperation }> {
    const { queue } = operation;
    const waiter: Waiter = { released: new AbortController(), addedAtMs: 0 };
    const line = this.#lines.get(queue) ?? { watching: new Set(), standingBy: new Set() };
    this.#lines.set(queue, line);
    const mayWatch = line.watching.size < watchesPerQueueMax;
    (mayWatch ? line.watching : line.standingBy).add(waiter);
    try {
      const leftMs = mayWatch ? waitMs : await standBy(waiter, waitMs, signal);
      const poll = { after, waitMs: leftMs, queue, names: wakingEvents.none };
      const page = line.watching.has(waiter)
        ? await this.#poller.poll(client, poll, signal, waiter.released.signal)
        : { events: [], through: after, isCompacted: false };
      if (signal.aborted || hasOnlyDelays(page)) return { page };
      const nowMs = operation.atMs + Math.floor(system.now() - arrivedAtMs);
      // A job must not appear to start before it was added.
      const addedAtMs = waiter.addedAtMs || (page.events.at(-1)?.atMs ?? 0);
      const atMs = Math.max(nowMs, Math.min(addedAtMs, nowMs + transitMaxMs));
      return { page, fetch: { ...operation, atMs } };
    } finally {
      this.#remove(queue, waiter);
    }
  }

  /** Releases a fetch for each ready job that a transaction adds. Call it right after sending that. */
  announce({ success }: Transaction): void {
    if (this.#lines.size === 0) return;
    for (const operation of success) {
      if (operation.op !== 'bullmq.add') continue;
      for (const { queue, delayMs, hasChildren } of operation.jobs)
        if (!(delayMs > 0 || hasChildren)) this.#release(queue, operation.atMs);
    }
  }

  #release(queue: string, addedAtMs: number): void {
    const line = this.#lines.get(queue);
    // Replacing one that watches would open another watch.
    const [waiter] = (line?.standingBy.size ? line.standingBy : line?.watching) ?? [];
    if (waiter === undefined) return;
    this.#remove(queue, waiter);
    waiter.addedAtMs = addedAtMs;
    waiter.released.abort(null);
    waiter.wake?.();
  }

  #remove(queue: string, waiter: Waiter): void {
    const line = this.#lines.get(queue);
    if (line === undefined || line.standingBy.delete(waiter) || !line.watching.delete(waiter))
      return;
    const [next] = line.standingBy;
    if (next !== undefined) {
      line.standingBy.delete(next);
      line.watching.add(next);
      next.wake?.();
    } else if (line.watching.size === 0) this.#lines.delete(queue);
  }
}

/** Resolves to the rest of `waitMs` once the waiter is woken, the time is up or `signal` aborts. */
async function standBy(waiter: Waiter, waitMs: number, signal: AbortSignal): Promise<number> {
  const endsAtMs = system.now() + waitMs;
  const scope = new AbortScope(signal);
  waiter.wake = () => scope.abort(null);
  await sleep(waitMs, scope.signal);
  scope.detach();
  return Math.max(0, Math.ceil(endsAtMs - system.now()));
}
