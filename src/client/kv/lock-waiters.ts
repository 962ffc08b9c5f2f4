import { type ByteString, encodeUtf8, endOfKey } from '../../common/codec/byte-string.ts';
import { ClusterError, isAccessError } from '../../common/errors/cluster-error.ts';
import { sleep } from '../../common/platform/abort.ts';
import { Backoff } from '../../common/platform/backoff.ts';
import { wait } from '../../common/platform/system.ts';
import { revisionProbe } from '../../machines/kv/key-range.ts';
import { type KeyRange, lockKey, lockKeyRange, parseLockName } from '../../machines/kv/reserved.ts';
import type { WatchChange } from '../../machines/runtime/registry.ts';
import { singleOperation } from '../../machines/runtime/transaction.ts';
import type { ClusterClient } from '../cluster-client.ts';
import type { ClusterWatch } from '../watch/cluster-watch.ts';
import { GroupPool } from '../watch/group-pool.ts';

/** An entry in a lock's wait queue, as returned by `keys.acquire`. */
export type LockQueueEntry = {
  readonly lock: string;
  readonly holder: string;
  readonly ticket: number;
  readonly lease: number;
  readonly ttlMs: number;
  /** The lease was created for this wait queue entry alone, so the waiter has to renew it. */
  readonly isPrivate: boolean;
  /** The revision at which the entry joined the wait queue. */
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
 * The result of waiting for a lock. `late`: the wait timed out or was aborted. `lost`: the wait
 * queue entry is gone, because its lease expired or another attempt of the acquisition removed it.
 */
export type LockWaitResult = HeldLock | { readonly type: 'late' } | { readonly type: 'lost' };

type Waiter = {
  readonly entry: LockQueueEntry;
  readonly granted: (heldLock: HeldLock) => void;
  readonly failed: (error: ClusterError) => void;
};

const requestTimeoutMs = 5000;
const pollIntervalMaxMs = 10_000;
const pollIntervalMinMs = 100;

type WaitOptions = {
  readonly waitMs: number;
  readonly signal: AbortSignal;
  /**
   * The client that carries the caller's token (see `withToken`). Defaults to the client passed to
   * the constructor.
   */
  readonly client?: ClusterClient;
};

/** Waits for locks to be granted. */
export class LockWaiters {
  readonly #client: ClusterClient;
  readonly #groupPool = new GroupPool<LockWaitGroup>();

  constructor(client: ClusterClient) {
    this.#client = client;
  }

  get waiterCount(): number {
    return this.#groupPool.groups.reduce((sum, { waiterCount }) => sum + waiterCount, 0);
  }

  /**
   * Waits until the lock is granted to `entry`, and leaves the wait queue if it is not. A lock that
   * is granted after `signal` aborted is released. Rejects with a ClusterError.
   */
  wait(entry: LockQueueEntry, options: WaitOptions): Promise<LockWaitResult> {
    const { client = this.#client } = options;
    // Watch only this lock, because the user may have no permission for other locks.
    const lock = client.hasUser ? entry.lock : undefined;
    const createGroup = () => new LockWaitGroup(client, lock);
    return this.#groupPool.use([client.token, lock], createGroup, group =>
      group.wait(entry, options),
    );
  }
}

/**
 * One caller's pending waits for locks. They share a single watch, which covers one lock or all
 * locks.
 */
class LockWaitGroup {
  readonly #range: KeyRange;
  readonly #client: ClusterClient;
  readonly #waiters = new Set<Waiter>();
  readonly #backoff = new Backoff();
  #watch: ClusterWatch<'keys'> | undefined;

  constructor(client: ClusterClient, lock: string | undefined) {
    this.#range =
      lock === undefined ? lockKeyRange : { start: lockKey(lock), end: endOfKey(lockKey(lock)) };
    this.#client = client;
  }

  get waiterCount(): number {
    return this.#waiters.size;
  }

  async wait(entry: LockQueueEntry, { waitMs, signal }: WaitOptions): Promise<LockWaitResult> {
    const waiter = this.#addWaiter(entry);
    const finishController = new AbortController();
    const signals = [signal, AbortSignal.timeout(waitMs), finishController.signal];
    let failure: unknown;
    let result: LockWaitResult = { type: 'late' };
    try {
      // The lock may have been granted before the watch started.
      result =
        (await this.#readHeldLock(entry).catch(() => undefined)) ??
        (await Promise.race([waiter.granted, this.#monitorLease(entry, AbortSignal.any(signals))]));
    } catch (error) {
      failure = error;
    } finally {
      finishController.abort();
      waiter.end();
    }
    // A caller that lost its permissions cannot leave the wait queue. Its entry is removed when the
    // entry's lease expires.
    if (isAccessError(failure)) throw failure;
    if (result.type !== 'held') result = (await this.#leaveQueue(entry)) ?? result;
    if (result.type === 'held' && signal.aborted) {
      await this.#release(entry, result);
      return { type: 'late' };
    }
    if (result.type !== 'held' && failure !== undefined) throw failure;
    return result;
  }

  #addWaiter(entry: LockQueueEntry) {
    let waiter: Waiter | undefined;
    const grantPromise = new Promise<HeldLock>((resolve, reject) => {
      waiter = { entry, granted: resolve, failed: reject };
      this.#waiters.add(waiter);
    });
    // Avoids an unhandled rejection if the caller never awaits this promise.
    grantPromise.catch(() => undefined);
    this.#watch ??= this.#openWatch(entry.revision);
    return { granted: grantPromise, end: () => this.#removeWaiter(waiter) };
  }

  #openWatch(after: number): ClusterWatch<'keys'> {
    const { start, end = '' as ByteString } = this.#range;
    return this.#client.watch({
      machine: 'keys',
      filter: { start, end, puts: true, deletes: false, withPrevious: false },
      after,
      onChanges: changes => {
        for (const change of changes) this.#onChange(change);
      },
      onEnd: error => {
        this.#watch = undefined;
        if (error.code === 'forgotten') this.#restartWatch().catch(() => undefined);
        else for (const { failed } of this.#waiters) failed(error);
      },
    });
  }

  /**
   * Reopens the watch after its revision was compacted. A lock may have been granted in the gap, so
   * each waiter reads its lock again.
   */
  async #restartWatch(): Promise<void> {
    await wait(this.#backoff.nextMs());
    while (this.#waiters.size > 0) {
      const newestRevision = await this.#readNewestRevision().catch(() => undefined);
      if (newestRevision !== undefined && this.#waiters.size > 0) {
        this.#watch ??= this.#openWatch(newestRevision);
        await Promise.all([...this.#waiters].map(waiter => this.#checkGranted(waiter)));
        return;
      }
      await wait(this.#backoff.nextMs());
    }
  }

  async #readNewestRevision(): Promise<number> {
    const options = { consistency: 'lease' } as const;
    const { answer } = await this.#client.query(
      'keys.range',
      revisionProbe,
      options,
      requestTimeoutMs,
    );
    return answer.revision;
  }

  async #checkGranted(waiter: Waiter): Promise<void> {
    const backoff = new Backoff();
    while (this.#waiters.has(waiter)) {
      try {
        const heldLock = await this.#readHeldLock(waiter.entry);
        if (heldLock !== undefined) waiter.granted(heldLock);
        return;
      } catch {
        await wait(backoff.nextMs());
      }
    }
  }

  #onChange({ key, revision, item }: WatchChange<'keys'>): void {
    const { value, token, lease } = item ?? {};
    if (token === undefined || lease === undefined) return;
    const lock = parseLockName(key);
    for (const { entry, granted } of this.#waiters) {
      const matchesWaiter = entry.lock === lock && encodeUtf8(entry.holder) === value;
      if (matchesWaiter && revision > entry.revision)
        granted({ type: 'held', token, lease, revision });
    }
  }

  #removeWaiter(waiter: Waiter | undefined): void {
    if (waiter !== undefined) this.#waiters.delete(waiter);
    if (this.#waiters.size > 0) return;
    this.#watch?.close();
    this.#watch = undefined;
  }

  /**
   * Polls the lease of a wait queue entry. Returns `lost` if the lease expires, or `late` if
   * `signal` aborts.
   */
  async #monitorLease(entry: LockQueueEntry, signal: AbortSignal): Promise<LockWaitResult> {
    const pollIntervalMs = Math.min(
      pollIntervalMaxMs,
      Math.max(pollIntervalMinMs, entry.ttlMs / 3),
    );
    while (!signal.aborted) {
      await sleep(pollIntervalMs, signal);
      if (signal.aborted) break;
      // Assume that the lease is alive: an unavailable cluster does not expire leases.
      if (!(await this.#isLeaseAlive(entry).catch(() => true))) return { type: 'lost' };
    }
    return { type: 'late' };
  }

  async #isLeaseAlive({ lease, isPrivate }: LockQueueEntry): Promise<boolean> {
    const options = { consistency: 'lease' } as const;
    if (!isPrivate) {
      const { answer } = await this.#client.query(
        'leases.get',
        { lease },
        options,
        requestTimeoutMs,
      );
      return answer.found !== undefined;
    }
    const query = { leases: [lease] };
    const { answer } = await this.#client.query(
      'leases.keepAlive',
      query,
      options,
      requestTimeoutMs,
    );
    return answer.leases.some(
      renewedLease => renewedLease.lease === lease && renewedLease.ttlMs > 0,
    );
  }

  /** Returns the lock if `holder` has acquired it, using a linearizable read. */
  async #readHeldLock({ lock, holder }: LockQueueEntry): Promise<HeldLock | undefined> {
    const options = { consistency: 'lease' } as const;
    const query = { lock, limit: 1 };
    const { answer } = await this.#client.query('keys.lock', query, options, requestTimeoutMs);
    const { found } = answer;
    if (found?.holder !== holder) return undefined;
    const { token, lease, revision } = found;
    return { type: 'held', token, lease, revision };
  }

  /** Leaves the wait queue. Returns the lock if it was granted in the meantime. */
  async #leaveQueue(entry: LockQueueEntry): Promise<HeldLock | undefined> {
    const { lock, holder, ticket } = entry;
    // Concurrent attempts of one acquisition share one queue entry.
    const isShared = [...this.#waiters].some(
      ({ entry: other }) => other.lock === lock && other.holder === holder,
    );
    if (isShared) return undefined;
    try {
      await this.#transact({ op: 'keys.leave', lock, ticket });
      return await this.#readHeldLock(entry);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      const message = `cannot leave the wait queue (${error.message}); the lock may still be granted`;
      throw new ClusterError('outcomeUnknown', message);
    }
  }

  async #release({ lock }: LockQueueEntry, { token }: HeldLock): Promise<void> {
    await this.#transact({ op: 'keys.release', lock, token });
  }

  async #transact(
    operation:
      | { readonly op: 'keys.leave'; readonly lock: string; readonly ticket: number }
      | { readonly op: 'keys.release'; readonly lock: string; readonly token: number },
  ): Promise<void> {
    await this.#client.transact(singleOperation(operation), { timeoutMs: requestTimeoutMs });
  }
}
