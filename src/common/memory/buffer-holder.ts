import type { CallDescription, IncidentLog } from './incident-log.ts';
import type { Ports } from './send-queues.ts';
import type { WaitQueue } from './wait-queue.ts';

/** A holder with at most this many bytes is not counted and never waits. */
export const uncountedMaxBytes = 4096;
/** A smaller Buffer may be a slice of Node's pool, and is counted by its length. */
export const sharedMinBytes = 64 * 1024;

/**
 * The stage that buffered data is in. One request can pass several stages in one process, so each
 * has a share of the budget that the others cannot take.
 *
 * - `upload`: a request that is still arriving.
 * - `request`: a complete request, while it is being served.
 * - `result`: the result of a query, on its way to a gRPC client or a gateway.
 * - `changes`: the changes that a gateway has received for its watches.
 * - `response`: any other data on its way to a client.
 */
export type BufferStage = 'upload' | 'request' | 'result' | 'changes' | 'response';

/** The call for which memory is held. */
export type BufferOwner = {
  /** Calls with the same object take turns as one client. */
  readonly connection: Ports;
  describe(): CallDescription;
  /** Ends the call or, for a cache, empties it. The budget calls it to get the memory back. */
  evict(): void;
};

/**
 * - `busy`: this process is working on the data, or waiting for room. It is never evicted.
 * - `awaitsClient`: only the client can free the data. It is evicted if the client stalls.
 * - `cache`: the data can be read again. It is evicted first.
 */
export type HolderState = 'busy' | 'awaitsClient' | 'cache';

/** The small or the large holders of one stage. */
export type Lane = {
  readonly stage: BufferStage;
  readonly waiters: WaitQueue<BufferHolder>;
  bytes: number;
  /** The part of `bytes` whose holders wait for more. */
  waitingBytes: number;
};

/** The buffer budget, as its holders see it. */
export type Ledger = {
  readonly isTight: boolean;
  readonly incidents: IncidentLog;
  open(owner: BufferOwner, stage: BufferStage): BufferHolder;
  getLane(stage: BufferStage, holderBytes: number): Lane;
  count(lane: Lane, laneBytes: number, unsharedBytes: number): void;
  countShared(buffer: ArrayBufferLike, change: 1 | -1): void;
  /** Updates the sets of holders that can be evicted. */
  track(holder: BufferHolder, isCounted: boolean): void;
  /** Returns whether a holder with `ownBytes`, of which `bytesInLane` are in the lane, may grow. */
  admit(lane: Lane, ownBytes: number, bytesInLane: number): boolean;
  /** Adds a waiter that holds `heldBytes`. Returns a function to call when its wait ends. */
  enqueue(lane: Lane, holder: BufferHolder, heldBytes: number): () => void;
};

/** One call's part of the buffer budget. Its owner must close it. */
export class BufferHolder {
  readonly budget: Ledger;
  readonly owner: BufferOwner;
  /** The number of the budget's sweeps since the client last made progress. */
  idleSweeps = 0;
  /** The kernel's send queue of the connection at the last sweep, if that sweep read it. */
  sendQueueBytes: number | undefined;
  #stage: BufferStage;
  #state: HolderState = 'busy';
  #ownBytes = 0;
  #sharedBytes = 0;
  #sharedBuffers: ArrayBufferLike[] | undefined;
  /** The lane that counts this holder, with the amounts that it counts. */
  #lane: Lane | undefined;
  #countedBytes = 0;
  #countedOwnBytes = 0;
  #wait: { readonly bytes: number; readonly end: (hasRoom: boolean) => void } | undefined;
  #isClosed = false;

  constructor(budget: Ledger, owner: BufferOwner, stage: BufferStage) {
    this.budget = budget;
    this.owner = owner;
    this.#stage = stage;
  }

  get bytes(): number {
    return this.#ownBytes + this.#sharedBytes;
  }

  get state(): HolderState {
    return this.#state;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get isWaiting(): boolean {
    return this.#wait !== undefined;
  }

  setStage(stage: BufferStage): void {
    this.#stage = stage;
    this.#recount();
  }

  /** Setting `awaitsClient` again records that the client has made progress. */
  setState(state: HolderState): void {
    this.idleSweeps = 0;
    if (state === this.#state) return;
    this.#state = state;
    if (this.#lane !== undefined) this.budget.track(this, true);
  }

  /** Counts memory that is already in use, whether or not there is room. A negative size frees it. */
  add(bytes: number): void {
    this.resize(this.#ownBytes + bytes);
  }

  resize(bytes: number): void {
    if (this.#isClosed) return;
    this.#ownBytes = bytes;
    this.#recount();
  }

  /** Like `add`, for a buffer that other holders may hold too. The budget counts it once. */
  addBuffer({ buffer, length }: Uint8Array): void {
    if (length < sharedMinBytes || this.#isClosed) {
      this.add(length);
      return;
    }
    this.#sharedBuffers ??= [];
    this.#sharedBuffers.push(buffer);
    this.#sharedBytes += buffer.byteLength;
    this.budget.countShared(buffer, 1);
    this.#recount();
  }

  releaseBuffer({ buffer, length }: Uint8Array): void {
    if (length < sharedMinBytes || this.#isClosed) {
      this.add(-length);
      return;
    }
    this.#sharedBuffers?.splice(this.#sharedBuffers.indexOf(buffer), 1);
    this.#sharedBytes -= buffer.byteLength;
    this.budget.countShared(buffer, -1);
    this.#recount();
  }

  /** Adds the bytes if there is room. To make room, it may evict other holders. */
  tryAdd(bytes: number): boolean {
    const totalBytes = this.bytes + bytes;
    if (totalBytes > uncountedMaxBytes && !this.#isClosed) {
      const lane = this.budget.getLane(this.#stage, totalBytes);
      const bytesInLane = lane === this.#lane ? this.#countedBytes : 0;
      if (!this.budget.admit(lane, this.#countedBytes, bytesInLane)) return false;
    }
    this.add(bytes);
    return !this.#isClosed;
  }

  /**
   * Waits for room and adds the bytes. Resolves to false after the timeout, or if the holder is
   * closed. The holder must not change meanwhile.
   */
  waitFor(bytes: number, timeoutMs?: number): Promise<boolean> {
    if (this.#isClosed) return Promise.resolve(false);
    this.setState('busy');
    return new Promise(resolve => {
      const giveUp = (): void => {
        this.reportDelay();
        end(false);
      };
      const timer = timeoutMs === undefined ? undefined : setTimeout(giveUp, timeoutMs);
      const end = (hasRoom: boolean): void => {
        clearTimeout(timer);
        this.#wait = undefined;
        dequeue();
        this.add(hasRoom ? bytes : 0);
        resolve(hasRoom);
      };
      this.#wait = { bytes, end };
      this.#recount();
      const lane = this.budget.getLane(this.#stage, this.bytes + bytes);
      const dequeue = this.budget.enqueue(lane, this, this.#countedBytes);
    });
  }

  /** Ends the wait with success. Only the budget calls it. */
  grant(): void {
    this.#wait?.end(true);
  }

  stopWaiting(): void {
    this.#wait?.end(false);
  }

  /** Tells operators that the call was delayed or refused for lack of room. */
  reportDelay(): void {
    if (!this.#isClosed) this.budget.incidents.record('delayed', this.owner.describe());
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.stopWaiting();
    if (this.#sharedBuffers !== undefined)
      for (const buffer of this.#sharedBuffers.splice(0)) this.budget.countShared(buffer, -1);
    this.#ownBytes = 0;
    this.#sharedBytes = 0;
    this.#recount();
  }

  #recount(): void {
    const { bytes, budget } = this;
    const isCounted = bytes > uncountedMaxBytes;
    const oldLane = this.#lane;
    if (!isCounted && oldLane === undefined) return;
    if (oldLane !== undefined) budget.count(oldLane, -this.#countedBytes, -this.#countedOwnBytes);
    const expectedBytes = bytes + (this.#wait?.bytes ?? 0);
    this.#lane = isCounted ? budget.getLane(this.#stage, expectedBytes) : undefined;
    this.#countedBytes = isCounted ? bytes : 0;
    this.#countedOwnBytes = isCounted ? this.#ownBytes : 0;
    if (this.#lane !== undefined) budget.count(this.#lane, bytes, this.#ownBytes);
    if (isCounted !== (oldLane !== undefined)) budget.track(this, isCounted);
  }
}
