import { setTimeout as wait } from 'node:timers/promises';
import { type ByteString, toBuffer } from '../../../common/codec/byte-string.ts';
import { getKeysState } from '../../../machines/etcd/state.ts';
import { rootBranch, type StepOf } from '../../../machines/etcd/steps.ts';
import type { KeyRecord } from '../../../machines/kv/record.ts';
import { fromEtcdLeaseId } from '../../../machines/leases/aliases.ts';
import { type Call, type ResponseStream, reserve } from '../../core/call.ts';
import type { EtcdCaller } from '../../core/caller.ts';
import type { EtcdMember } from '../../core/member.ts';
import { EtcdError, toEtcdError } from '../../wire/errors.ts';
import { type Bytes, type Int64, readId } from '../../wire/messages.ts';
import type { WatchHub } from '../watch-hub.ts';
import { ChangeWaiter } from './change-waiter.ts';
import { Queue } from './queue.ts';
import {
  boundsOf,
  ensureLease,
  ifCreatedAt,
  ifWaiting,
  matchBranch,
  toDelete,
  toPut,
} from './steps.ts';

const barrierRetryMs = 100;
/** After a slower withdrawal, the client may already hold the lock through another member. */
const promptWithdrawalMaxMs = 1000;

type QueueRequest = {
  readonly name: Bytes;
  readonly lease: Int64;
  /** A candidate's value, which replaces that of an existing key. Undefined for a lock. */
  readonly value?: Bytes;
  /** The error message for a call whose key is deleted while it waits. */
  readonly lostMessage: string;
};

type Acquisition = {
  readonly key: ByteString;
  readonly lease: Int64;
  readonly createRevision: number;
  /** The store's revision when the call joined the queue. */
  readonly joinedRevision: number;
  readonly hasWaited: boolean;
};

type Waiter = {
  readonly queue: Queue;
  readonly request: QueueRequest;
  readonly put: StepOf<'put'>;
  readonly responses: ResponseStream;
  readonly caller: EtcdCaller;
  hasWaited: boolean;
};

/** The calls on this member that share a key, because they have the same name and lease. */
type Claim = {
  callCount: number;
  /** The create revision of the key that a call has been granted. */
  grantedRevision?: number;
  /** The key of a call that gave up. The last call to end withdraws it. */
  abandoned?: { readonly waiter: Waiter; readonly createRevision: number };
  withdrawal?: Promise<void>;
};

/**
 * Serves the waiting part of Lock and Campaign. A call's place in the queue is a replicated key, so
 * it survives a change of leader, and a client that retries with its lease keeps that place.
 */
export class WaitQueues {
  readonly #member: EtcdMember;
  readonly #hub: WatchHub;
  readonly #claims = new Map<ByteString, Claim>();

  constructor(member: EtcdMember, hub: WatchHub) {
    this.#member = member;
    this.#hub = hub;
  }

  /** Resolves once the caller's key is first in the queue, or with undefined if the call ended. */
  async acquire(
    request: QueueRequest,
    responses: ResponseStream,
    call: Call,
  ): Promise<Acquisition | undefined> {
    const { caller, memory } = call;
    const { name, value = [] } = request;
    const queue = new Queue(name);
    reserve(memory, name.length + value.length);
    await caller.admit(queue.rule);
    queue.requireRoom(getKeysState(this.#member.states), 1);
    const lease = await ensureLease(this.#member, request.lease, call);
    const key = `${queue.prefix}${fromEtcdLeaseId(readId(lease)).toString(16)}` as ByteString;
    const put = toPut(toBuffer(key), value, lease);
    const claim = this.#claims.get(key) ?? { callCount: 0 };
    this.#claims.set(key, claim);
    claim.callCount += 1;
    try {
      // Otherwise a retry could adopt the key that its cancelled predecessor is about to delete.
      await claim.withdrawal;
      const waiter = { queue, request, put, responses, caller, hasWaited: false };
      const turn = await this.#takeTurn(waiter, claim);
      return turn && { key, lease, ...turn };
    } finally {
      if (claim.callCount === 1) await this.#withdrawIfAbandoned(claim);
      claim.callCount -= 1;
      if (claim.callCount === 0) this.#claims.delete(key);
    }
  }

  async #takeTurn(waiter: Waiter, claim: Claim) {
    const { request, put, responses, caller } = waiter;
    if (responses.isClosed) return undefined;
    const { record, joinedRevision, isNew } = await this.#join(waiter);
    const { createRevision } = record;
    try {
      if (request.value !== undefined && record.value !== put.value)
        await this.#member.transact(caller, ifCreatedAt(createRevision, put));
      if (!(await this.#waitUntilFirst(waiter, createRevision))) return undefined;
      claim.grantedRevision = createRevision;
      return { createRevision, joinedRevision, hasWaited: waiter.hasWaited };
    } finally {
      // A call that this member ended keeps its place, because its client tries another member.
      if (responses.isClosed && !responses.isCancelled) delete claim.abandoned;
      // A repeated call for a lock that is already held must not release it.
      else if (isNew || waiter.hasWaited) claim.abandoned = { waiter, createRevision };
    }
  }

  /** Returns false if the call ends first. */
  async #waitUntilFirst(waiter: Waiter, createRevision: number): Promise<boolean> {
    const { queue, put, responses, caller } = waiter;
    const changes = new ChangeWaiter(this.#hub, responses, caller, queue.rule);
    for (let isCurrent = true; ;) {
      await queue.whenScanIsDue(getKeysState(this.#member.states));
      const predecessor = this.#findPredecessor(waiter, createRevision);
      if (predecessor !== undefined) {
        waiter.hasWaited = true;
        await changes.wait(boundsOf(predecessor), boundsOf(put.key));
        isCurrent = false;
      } else if (isCurrent) return changes.isActive();
      // A member that lags may not know yet that this key has expired too.
      else isCurrent = await this.#catchUp();
      if (!changes.isActive()) return false;
    }
  }

  /** Creates the key unless it exists. */
  async #join({ queue, put, caller }: Waiter) {
    // The range makes the leader check the right to read the queue, and returns the key.
    const range = { kind: 'range', branch: rootBranch, ...queue.bounds } as const;
    const { revision, branches, steps } = await this.#member.transact(caller, [
      ...ifCreatedAt(0, put),
      { ...range, revision: 0, isSorted: false },
    ]);
    const record = steps.at(-1)?.keys.keys.get(put.key) as KeyRecord;
    return { record, joinedRevision: revision, isNew: branches.has(matchBranch) };
  }

  /** Returns the key to wait for. Throws if the caller's own key is gone. */
  #findPredecessor({ queue, request, put }: Waiter, revision: number): ByteString | undefined {
    const keys = getKeysState(this.#member.states);
    if (keys.keys.get(put.key)?.createRevision !== revision) {
      const detail = 'the lease ended, or the key was deleted, while the call waited';
      throw new EtcdError('unknown', request.lostMessage, detail);
    }
    return queue.findLastBefore(keys, revision);
  }

  /** Returns false while the cluster has no leader, which is no reason to leave the queue. */
  async #catchUp(): Promise<boolean> {
    try {
      await this.#member.linearize();
      return true;
    } catch (error) {
      if (toEtcdError(error)?.status !== 'unavailable') throw error;
      return await wait(barrierRetryMs, false);
    }
  }

  #withdrawIfAbandoned(claim: Claim): Promise<void> | undefined {
    const { abandoned, grantedRevision } = claim;
    if (abandoned === undefined || abandoned.createRevision === grantedRevision) return undefined;
    delete claim.abandoned;
    claim.withdrawal = this.#withdraw(abandoned.waiter, abandoned.createRevision).catch(error => {
      // After an expected failure, such as a revoked token, the key ends with its lease.
      if (toEtcdError(error) === undefined) this.#member.context.onRequestError(error);
    });
    return claim.withdrawal;
  }

  /** Deletes the key of a call that gave up, so that it does not block the queue. */
  async #withdraw({ queue, put, caller }: Waiter, revision: number): Promise<void> {
    const member = this.#member;
    const isPresent = () =>
      getKeysState(member.states).keys.get(put.key)?.createRevision === revision;
    if (!isPresent()) return;
    const step = toDelete(toBuffer(put.key));
    const deadlineMs = performance.now() + promptWithdrawalMaxMs;
    // This write can be delayed for seconds, so it must not delete a key that holds the lock.
    await member.transact(caller, ifWaiting(queue.bounds, revision, step));
    if (isPresent() && performance.now() < deadlineMs)
      await member.transact(caller, ifCreatedAt(revision, step));
  }
}
