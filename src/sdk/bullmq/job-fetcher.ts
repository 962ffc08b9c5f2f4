import {
  type EventPage,
  type FetchWait,
  hasOnlyDelays,
  pollMaxMs,
  wakingEvents,
} from '../../api/bullmq/requests.ts';
import { sleep } from '../../common/platform/abort.ts';
import { system } from '../../common/platform/system.ts';
import type { Fetched, FetchRequest } from '../../machines/bullmq/fetch.ts';
import type { BackendCalls } from './backend-calls.ts';
import { isRefusal } from './errors.ts';
import { toCount } from './jobs.ts';

/** `score` is the time at which the worker should fetch. */
export type WakeUp = { member: string; score: number };

const refusedFetchDelayMs = 2000;
/** How long a worker polls for events after a proxy has dropped the header that makes a fetch wait. */
const pollingMs = 60_000;

const fetchNow: WakeUp = { member: '0', score: 0 };

const findFirstDueMs = ({ events }: EventPage): number =>
  events.reduce(
    (min, { fields }) => Math.min(min, Number(fields.at(-1))),
    Number.POSITIVE_INFINITY,
  );

/**
 * Waits for jobs and fetches them, for one worker. BullMQ does that in two calls, and only the second
 * has the lock's token. On an empty queue, the first therefore returns at once and the fetch waits.
 */
export class JobFetcher {
  readonly #calls: BackendCalls;
  /** The outcome of the last fetch. Later events tell a waiting worker when to fetch again. */
  #lastFetch: Pick<Fetched, 'cursor' | 'blockedBy' | 'dueAtMs'> | undefined;
  /** When to fetch again, if the last fetch could not tell the worker. */
  #unreportedDueAtMs: number | undefined;
  #nextWait: FetchWait | undefined;
  #pollsUntilMs = 0;

  constructor(calls: BackendCalls) {
    this.#calls = calls;
  }

  /** Records the outcome of a fetch, including one that came with a move. */
  record({ cursor, blockedBy, dueAtMs }: Fetched): void {
    this.#lastFetch = { cursor, blockedBy, dueAtMs };
  }

  /** Makes the next wait report the time at which to fetch. */
  fetchAgainAt(atMs: number): void {
    this.#unreportedDueAtMs = atMs;
  }

  /** Returns null if the time has passed. */
  async wait(timeoutSeconds: number): Promise<WakeUp | null> {
    const [lastFetch, unreportedDueAtMs] = [this.#lastFetch, this.#unreportedDueAtMs];
    this.#unreportedDueAtMs = undefined;
    if (lastFetch === undefined) return fetchNow;
    if (unreportedDueAtMs !== undefined) return { member: '1', score: unreportedDueAtMs };
    const { cursor: after, blockedBy } = lastFetch;
    const waitMs = toCount(1000 * timeoutSeconds, pollMaxMs);
    if (blockedBy === undefined && system.now() >= this.#pollsUntilMs) {
      if (waitMs > 0) this.#nextWait = { after, waitMs };
      return fetchNow;
    }
    const poll = { after, waitMs, names: wakingEvents[blockedBy ?? 'none'] };
    const page = await this.#calls.poll(poll, this.#calls.waitSignal);
    if (page === undefined) return { member: '1', score: Number.POSITIVE_INFINITY };
    if (page.events.length === 0) return null;
    if (blockedBy === 'limit' || !hasOnlyDelays(page)) return fetchNow;
    return { member: '1', score: this.#skipDelays(after, page) };
  }

  async fetch(request: FetchRequest): Promise<Fetched> {
    const [wait, signal] = [this.#nextWait, this.#calls.waitSignal];
    this.#nextWait = undefined;
    const input = { atMs: system.wallNow(), request };
    try {
      if (wait !== undefined) return await this.#fetchWhenReady(input, wait);
      const { fetched } = await this.#calls.write('bullmq.fetch', input);
      this.record(fetched);
      return fetched;
    } catch (error) {
      // BullMQ fetches again at once after any error but a lost connection.
      if (isRefusal(error)) await sleep(refusedFetchDelayMs, signal);
      throw error;
    }
  }

  async #fetchWhenReady(
    input: { readonly atMs: number; readonly request: FetchRequest },
    wait: FetchWait,
  ): Promise<Fetched> {
    const waited = await this.#calls.fetchWhenReady(input, wait);
    const { outcomes: [outcome] = [], page } = waited ?? {};
    if (waited !== undefined && page === undefined) this.#pollsUntilMs = system.now() + pollingMs;
    if (outcome !== undefined) {
      const { fetched } = outcome as { readonly fetched: Fetched };
      this.record(fetched);
      return fetched;
    }
    if (page !== undefined && hasOnlyDelays(page)) this.#skipDelays(wait.after, page);
    const { cursor = 0, dueAtMs = 0 } = this.#lastFetch ?? {};
    return { id: undefined, job: undefined, waitMs: 0, dueAtMs, blockedBy: undefined, cursor };
  }

  /** Moves the cursor past events that announce delayed jobs. Returns when the first job is due. */
  #skipDelays(after: number, page: EventPage): number {
    const { cursor, blockedBy, dueAtMs: knownDueAtMs = 0 } = this.#lastFetch ?? {};
    const dueAtMs = Math.min(knownDueAtMs || Number.POSITIVE_INFINITY, findFirstDueMs(page));
    // The fetch of a move may have replaced the cursor meanwhile.
    this.#lastFetch = {
      cursor: cursor === after ? page.through : (cursor ?? after),
      blockedBy,
      dueAtMs,
    };
    return dueAtMs;
  }
}
