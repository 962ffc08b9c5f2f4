import type { ConditionReport } from '../conditions/condition.ts';
import {
  BufferHolder,
  type BufferOwner,
  type BufferStage,
  type Lane,
  type Ledger,
} from './buffer-holder.ts';
import { IncidentLog } from './incident-log.ts';
import type { SendQueues } from './send-queues.ts';
import { WaitQueue } from './wait-queue.ts';

export const sweepIntervalMs = 500;
/**
 * A client is stalled after more sweeps than this without progress. Counting sweeps instead of time
 * keeps a pause of this process from being blamed on its clients.
 */
export const idleSweepsMax = 4;
/** A wait is reported once it has lasted this many sweeps. */
const reportedWaitSweeps = 2;
/** Larger holders have lanes of their own, so that they cannot delay smaller ones. */
export const smallHolderMaxBytes = 256 * 1024;
/** The part of the budget that a lane may use even if other lanes have used up the budget. */
const guaranteedFraction = 1 / 16;
/** Stages whose data cannot be evicted while it waits for a later stage may use only this part. */
const intermediateFraction = 1 / 2;
/** A shorter send queue is ordinary traffic, and does not show that the link holds a call back. */
const congestedMinBytes = 32 * 1024;

export type BudgetEnvironment = {
  startTimer(run: () => Promise<void>, delayMs: number): void;
  readSendQueues(): Promise<SendQueues>;
};

const createLanes = (stage: BufferStage): readonly [small: Lane, large: Lane] => [
  { stage, waiters: new WaitQueue(), bytes: 0, waitingBytes: 0 },
  { stage, waiters: new WaitQueue(), bytes: 0, waitingBytes: 0 },
];

/**
 * Limits the memory that a process holds for its clients: request bodies, responses and watch
 * buffers. A call is admitted while the other calls leave any room, whatever its own size, so every
 * call succeeds alone. Without room, the budget empties caches, then evicts the stalled holder that
 * has made no progress for longest. If no holder is stalled, the call waits.
 */
export class BufferBudget implements Ledger {
  readonly maxBytes: number;
  readonly incidents = new IncidentLog();
  readonly #environment: BudgetEnvironment;
  readonly #lanesByStage = {
    upload: createLanes('upload'),
    request: createLanes('request'),
    result: createLanes('result'),
    changes: createLanes('changes'),
    response: createLanes('response'),
  };
  readonly #lanes = Object.values(this.#lanesByStage).flat();
  readonly #caches = new Set<BufferHolder>();
  readonly #awaitingClient = new Set<BufferHolder>();
  readonly #holderCountByBuffer = new Map<ArrayBufferLike, number>();
  /** The holders that were stalled at the last sweep. The last has been stalled for longest. */
  #stalled: BufferHolder[] = [];
  #usedBytes = 0;
  #waiterCount = 0;
  #isGrantScheduled = false;
  #isSweepScheduled = false;

  constructor(maxBytes: number, environment: BudgetEnvironment) {
    this.maxBytes = maxBytes;
    this.#environment = environment;
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  /** Whether over half is in use. Streams then stop producing data ahead of their clients. */
  get isTight(): boolean {
    return 2 * this.#usedBytes > this.maxBytes;
  }

  open(owner: BufferOwner, stage: BufferStage): BufferHolder {
    return new BufferHolder(this, owner, stage);
  }

  /** `name` is the server or the gateway that runs in this process. */
  listConditions(name: string): ConditionReport[] {
    return this.incidents.report(name, this.maxBytes);
  }

  getLane(stage: BufferStage, holderBytes: number): Lane {
    return this.#lanesByStage[stage][holderBytes > smallHolderMaxBytes ? 1 : 0];
  }

  count(lane: Lane, laneBytes: number, unsharedBytes: number): void {
    lane.bytes += laneBytes;
    this.#usedBytes += unsharedBytes;
    if (laneBytes < 0) this.#scheduleGrants();
  }

  countShared(buffer: ArrayBufferLike, change: 1 | -1): void {
    const previousCount = this.#holderCountByBuffer.get(buffer) ?? 0;
    const count = previousCount + change;
    if (count === 0) this.#holderCountByBuffer.delete(buffer);
    else this.#holderCountByBuffer.set(buffer, count);
    if (count === 0 || previousCount === 0) this.#usedBytes += change * buffer.byteLength;
  }

  track(holder: BufferHolder, isCounted: boolean): void {
    this.#caches.delete(holder);
    this.#awaitingClient.delete(holder);
    if (!isCounted || holder.state === 'busy') return;
    (holder.state === 'cache' ? this.#caches : this.#awaitingClient).add(holder);
    if (holder.state === 'cache') this.#scheduleGrants();
    this.#scheduleSweep();
  }

  admit(lane: Lane, ownBytes: number, bytesInLane: number): boolean {
    return lane.waiters.isEmpty && this.#makeRoom(lane, ownBytes, bytesInLane);
  }

  enqueue(lane: Lane, holder: BufferHolder, heldBytes: number): () => void {
    const { connection } = holder.owner;
    lane.waiters.add(connection, holder);
    lane.waitingBytes += heldBytes;
    this.#waiterCount += 1;
    this.#scheduleGrants();
    this.#scheduleSweep();
    return () => {
      lane.waiters.delete(connection, holder);
      lane.waitingBytes -= heldBytes;
      this.#waiterCount -= 1;
    };
  }

  #makeRoom(lane: Lane, ownBytes: number, bytesInLane: number): boolean {
    while (!this.#hasRoom(lane, ownBytes, bytesInLane)) {
      if (this.#evictCache()) continue;
      if (this.#usedBytes - ownBytes < this.maxBytes || !this.#evictStalled()) return false;
    }
    return true;
  }

  #hasRoom(lane: Lane, ownBytes: number, bytesInLane: number): boolean {
    const { stage, bytes } = lane;
    const { maxBytes } = this;
    const otherBytesInLane = bytes - bytesInLane;
    const [smallRequests, largeRequests] = this.#lanesByStage.request;
    const requestBytes = smallRequests.bytes + largeRequests.bytes;
    const intermediateMaxBytes = intermediateFraction * maxBytes;
    if (stage === 'request' && requestBytes - ownBytes >= intermediateMaxBytes) return false;
    if (stage === 'changes' && otherBytesInLane >= intermediateMaxBytes) return false;
    if (this.#usedBytes - ownBytes < maxBytes) return true;
    // A complete upload leaves its lane, so the guarantee alone would admit any number of them.
    const [smallUploads] = this.#lanesByStage.upload;
    const completedBytes = lane === smallUploads ? smallRequests.bytes : requestBytes;
    if (stage === 'upload' && completedBytes >= maxBytes) return false;
    return otherBytesInLane < guaranteedFraction * maxBytes;
  }

  #evictCache(): boolean {
    const [cache] = this.#caches;
    cache?.setState('busy');
    cache?.owner.evict();
    return cache !== undefined;
  }

  #evictStalled(): boolean {
    const holder = this.#findLongestStalled();
    if (holder === undefined) return false;
    this.incidents.record('cutOff', holder.owner.describe());
    holder.close();
    holder.owner.evict();
    return true;
  }

  #findLongestStalled(): BufferHolder | undefined {
    for (let holder = this.#stalled.at(-1); holder !== undefined; holder = this.#stalled.at(-1)) {
      if (this.#isStalled(holder)) return holder;
      this.#stalled.pop();
    }
    return undefined;
  }

  #isStalled(holder: BufferHolder): boolean {
    return this.#awaitingClient.has(holder) && holder.idleSweeps > idleSweepsMax;
  }

  /** Grants are deferred, because a call may free one holder just before it fills another. */
  #scheduleGrants(): void {
    if (this.#waiterCount === 0 || this.#isGrantScheduled) return;
    this.#isGrantScheduled = true;
    setImmediate(() => {
      this.#isGrantScheduled = false;
      // The waiters' own bytes are left out, or partial uploads could wait for each other forever.
      for (const lane of this.#lanes)
        while (!lane.waiters.isEmpty && this.#makeRoom(lane, 0, lane.waitingBytes))
          lane.waiters.take()?.grant();
    });
  }

  #scheduleSweep(): void {
    if (this.#isSweepScheduled) return;
    this.#isSweepScheduled = true;
    this.#environment.startTimer(() => this.#sweep(), sweepIntervalMs);
  }

  async #sweep(): Promise<void> {
    while (this.isTight && this.#evictCache());
    const needsQueues = this.isTight && this.#awaitingClient.size > 0;
    this.#findStalled(needsQueues ? await this.#environment.readSendQueues() : undefined);
    // Calls that cannot wait, such as acknowledgements, may have exceeded the budget.
    while (this.#usedBytes - (this.#findLongestStalled()?.bytes ?? 0) >= this.maxBytes)
      if (!this.#evictStalled()) break;
    for (const { waiters } of this.#lanes) {
      for (const waiter of waiters) {
        waiter.idleSweeps += 1;
        if (waiter.idleSweeps === reportedWaitSweeps) waiter.reportDelay();
      }
    }
    this.#scheduleGrants();
    this.#isSweepScheduled = false;
    if (this.#awaitingClient.size + this.#caches.size + this.#waiterCount > 0)
      this.#scheduleSweep();
  }

  #findStalled(sendQueues: SendQueues | undefined): void {
    for (const holder of this.#awaitingClient) {
      const previousBytes = holder.sendQueueBytes;
      holder.sendQueueBytes = sendQueues?.(holder.owner.connection);
      const isCongested = (holder.sendQueueBytes ?? 0) >= congestedMinBytes;
      // A first sample counts as progress too, because the client may have been reading all along.
      if (isCongested && holder.sendQueueBytes !== previousBytes) holder.idleSweeps = 0;
      holder.idleSweeps += 1;
    }
    // Without the send queues, a slow client cannot be told from a stalled one.
    const candidates = sendQueues === undefined ? [] : [...this.#awaitingClient];
    this.#stalled = candidates
      .filter(holder => this.#isStalled(holder))
      .sort((a, b) => a.idleSweeps - b.idleSweeps || a.bytes - b.bytes);
  }
}
