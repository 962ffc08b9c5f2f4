import { setTimeout as wait } from 'node:timers/promises';
import { type ByteString, utf8BytesOf } from '../../common/codec/byte-string.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { keyRange } from '../../machines/kv/key-range.ts';
import { allLocks, lockName } from '../../machines/kv/reserved.ts';
import type { WatchChange } from '../../machines/runtime/registry.ts';
import { only } from '../../machines/runtime/transaction.ts';
import type { ClusterClient } from '../cluster-client.ts';
import type { ClusterWatch } from '../watch/cluster-watch.ts';

/** An entry in a lock's wait queue, as returned by `keys.acquire`. */
export type PlaceInLine = {
  readonly lock: string;
  readonly holder: string;
  readonly ticket: number;
  readonly lease: number;
  readonly ttlMs: number;
  /** The lease was created for this ticket, so the waiter has to renew it. */
  readonly isPrivate: boolean;
  /** The revision at which the ticket was issued. */
  readonly revision: number;
};

/** An acquired lock. */
export type HeldLock = {
  readonly type: 'held';
  readonly token: number;
  readonly lease: number;
  readonly revision: number;
};

/**
 * The result of waiting for a lock. `late`: the wait timed out or was aborted. `lost`: the ticket
 * is gone, because its lease expired or another request of the same holder withdrew it.
 */
export type EndOfWaiting = HeldLock | { readonly type: 'late' } | { readonly type: 'lost' };

type Waiter = {
  readonly place: PlaceInLine;
  readonly granted: (held: HeldLock) => void;
  readonly failed: (error: ClusterError) => void;
};

const askTimeoutMs = 5000;
const tickMaxMs = 10_000;
const tickMinMs = 100;
/** Delay before reopening a failed watch, to avoid a tight retry loop. */
const anewMs = 300;

/** Waits for locks to be granted. All waiters of a client share one watch. */
export class LockLine {
  readonly #client: ClusterClient;
  readonly #waiters = new Set<Waiter>();
  #watch: ClusterWatch<'keys'> | undefined;

  constructor(client: ClusterClient) {
    this.#client = client;
  }

  get waiterCount(): number {
    return this.#waiters.size;
  }

  /**
   * Waits until the lock is granted to the ticket, and leaves the wait queue if it is not. A lock
   * that is granted after `signal` aborted is released. Rejects with a ClusterError.
   */
  async wait(
    place: PlaceInLine,
    { waitMs, signal }: { readonly waitMs: number; readonly signal: AbortSignal },
  ): Promise<EndOfWaiting> {
    const turn = this.#join(place);
    const over = new AbortController();
    const signals = [signal, AbortSignal.timeout(waitMs), over.signal];
    let problem: unknown;
    let ended: EndOfWaiting = { type: 'late' };
    try {
      // The lock may have been granted before the watch started.
      ended =
        (await this.#holding(place).catch(() => undefined)) ??
        (await Promise.race([turn.granted, this.#lost(place, AbortSignal.any(signals))]));
    } catch (error) {
      problem = error;
    } finally {
      over.abort();
      turn.end();
    }
    if (ended.type !== 'held') ended = (await this.#giveUp(place)) ?? ended;
    if (ended.type === 'held' && signal.aborted) {
      await this.#release(place, ended);
      return { type: 'late' };
    }
    if (ended.type !== 'held' && problem !== undefined) throw problem;
    return ended;
  }

  #join(place: PlaceInLine) {
    let waiter: Waiter | undefined;
    const granted = new Promise<HeldLock>((resolve, reject) => {
      waiter = { place, granted: resolve, failed: reject };
      this.#waiters.add(waiter);
    });
    // Avoids an unhandled rejection if the caller never awaits this promise.
    granted.catch(() => undefined);
    this.#watch ??= this.#open(place.revision);
    return { granted, end: () => this.#leave(waiter) };
  }

  #open(after: number): ClusterWatch<'keys'> {
    const { start, end = '' as ByteString } = allLocks;
    return this.#client.watch({
      machine: 'keys',
      filter: { start, end, puts: true, deletes: false, withPrevious: false },
      after,
      onChanges: changes => {
        for (const change of changes) this.#hear(change);
      },
      onEnd: error => {
        this.#watch = undefined;
        if (error.code === 'forgotten') this.#beginAnew().catch(() => undefined);
        else for (const { failed } of this.#waiters) failed(error);
      },
    });
  }

  /** Reopens the watch after compaction. Grants may have been missed, so each waiter checks. */
  async #beginAnew(): Promise<void> {
    await wait(anewMs);
    while (this.#waiters.size > 0) {
      const newest = await this.#newestRevision().catch(() => undefined);
      if (newest !== undefined && this.#waiters.size > 0) {
        this.#watch ??= this.#open(newest);
        await Promise.all([...this.#waiters].map(waiter => this.#lookFor(waiter)));
        return;
      }
      await wait(tickMinMs);
    }
  }

  async #newestRevision(): Promise<number> {
    const query = keyRange({ limit: 1, countOnly: true });
    const demand = { consistency: 'lease' } as const;
    const { answer } = await this.#client.query('keys.range', query, demand, askTimeoutMs);
    return answer.revision;
  }

  async #lookFor(waiter: Waiter): Promise<void> {
    while (this.#waiters.has(waiter)) {
      try {
        const held = await this.#holding(waiter.place);
        if (held !== undefined) waiter.granted(held);
        return;
      } catch {
        await wait(tickMinMs);
      }
    }
  }

  #hear({ key, revision, item }: WatchChange<'keys'>): void {
    const { value, token, lease } = item ?? {};
    if (token === undefined || lease === undefined) return;
    const lock = lockName(key);
    for (const { place, granted } of this.#waiters) {
      const isOurs = place.lock === lock && utf8BytesOf(place.holder) === value;
      if (isOurs && revision > place.revision) granted({ type: 'held', token, lease, revision });
    }
  }

  #leave(waiter: Waiter | undefined): void {
    if (waiter !== undefined) this.#waiters.delete(waiter);
    if (this.#waiters.size > 0) return;
    this.#watch?.close();
    this.#watch = undefined;
  }

  /** Polls the ticket's lease until it expires (`lost`) or `signal` aborts (`late`). */
  async #lost(place: PlaceInLine, signal: AbortSignal): Promise<EndOfWaiting> {
    const tickMs = Math.min(tickMaxMs, Math.max(tickMinMs, place.ttlMs / 3));
    while (!signal.aborted) {
      await wait(tickMs, undefined, { signal }).catch(() => undefined);
      if (signal.aborted) break;
      // Assume that the lease is alive: an unavailable cluster does not expire leases.
      if (!(await this.#isAlive(place).catch(() => true))) return { type: 'lost' };
    }
    return { type: 'late' };
  }

  async #isAlive({ lease, isPrivate }: PlaceInLine): Promise<boolean> {
    const demand = { consistency: 'lease' } as const;
    if (!isPrivate) {
      const { answer } = await this.#client.query('leases.get', { lease }, demand, askTimeoutMs);
      return answer.found !== undefined;
    }
    const asked = { leases: [lease] };
    const { answer } = await this.#client.query('leases.keepAlive', asked, demand, askTimeoutMs);
    return answer.leases.some(one => one.lease === lease && one.ttlMs > 0);
  }

  /** Checks with a linearizable read whether the ticket's holder has the lock. */
  async #holding({ lock, holder }: PlaceInLine): Promise<HeldLock | undefined> {
    const demand = { consistency: 'lease' } as const;
    const query = { lock, limit: 1 };
    const { answer } = await this.#client.query('keys.lock', query, demand, askTimeoutMs);
    const { found } = answer;
    if (found?.holder !== holder) return undefined;
    const { token, lease, revision } = found;
    return { type: 'held', token, lease, revision };
  }

  /** Leaves the wait queue. Returns the lock if it was granted in the meantime. */
  async #giveUp(place: PlaceInLine): Promise<HeldLock | undefined> {
    const { lock, holder, ticket } = place;
    // Concurrent requests of the same holder share one queue entry.
    const isShared = [...this.#waiters].some(
      ({ place: other }) => other.lock === lock && other.holder === holder,
    );
    if (isShared) return undefined;
    try {
      await this.#transact({ op: 'keys.leave', lock, ticket });
      return await this.#holding(place);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      const text = `cannot leave the wait queue (${error.message}); the lock may still be granted`;
      throw new ClusterError('outcomeUnknown', text);
    }
  }

  async #release({ lock }: PlaceInLine, { token }: HeldLock): Promise<void> {
    await this.#transact({ op: 'keys.release', lock, token });
  }

  async #transact(
    operation:
      | { readonly op: 'keys.leave'; readonly lock: string; readonly ticket: number }
      | { readonly op: 'keys.release'; readonly lock: string; readonly token: number },
  ): Promise<void> {
    await this.#client.transact(only(operation), { timeoutMs: askTimeoutMs });
  }
}
