import { adjustCount } from '../../common/collections/adjust-count.ts';
import { RadixMap } from '../../common/collections/radix-map.ts';
import type { MemoryCounter } from '../../common/types.ts';
import { BullIndex } from './bull/bull-index.ts';
import { getRank, isBullDelayed } from './bull/bull-job.ts';
import { holdsGroup, isRetrying, isUnsuccessful, type JobRecord, type JobState } from './job.ts';
import { jobMemoryBytes, measureOutput } from './memory.ts';
import { type JobList, ReadyQueue } from './ready-queue.ts';

const emptyList: JobList = new RadixMap();

/** A pagination cursor into the jobs of one queue and state. */
export type JobCursor = {
  /** Priority rank for ready jobs, where 0 is the highest priority. Always 0 for other states. */
  readonly line: number;
  readonly place: number;
};

/** Returns how many more jobs a group may claim, given how many it holds. */
export type GroupLimit = (group: string, claimedCount: number) => number;

/** Counters for a group that has ready or claimed jobs, or a round-robin position. */
type GroupStats = {
  ready: number;
  claimed: number;
  /**
   * The group's round-robin position: the fencing token of its last claim. Undefined if no other
   * group was competing.
   */
  turn: number | undefined;
};

/** Totals over the finished jobs of a queue. `bytes` is their memory, including their output. */
type FinishedTotals = {
  count: number;
  bytes: number;
  outputBytes: number;
  /** The part of `bytes` that belongs to jobs that ended without success. */
  unsuccessfulBytes: number;
};

const isTimed = (job: JobRecord): boolean =>
  (job.state === 'scheduled' || job.state === 'failed') && !isBullDelayed(job);

/** Indexes the jobs of one queue by state, each in FIFO order. */
export class QueueIndex {
  readonly #jobsByState = new Map<JobState, JobList>();
  /** Ready jobs by priority, highest first. */
  readonly #readyQueues: RadixMap<ReadyQueue>;
  readonly #statsByGroup = new Map<string, GroupStats>();
  /** By group, the number of jobs that wait for an automatic or a manual retry. */
  readonly #retryingCounts = new Map<string, number>();
  readonly #groupHolders = new RadixMap<true>();
  /** The delayed jobs that a timer of our own API makes ready, by state. */
  readonly #timedByState = new Map<JobState, JobList>();
  /** The numbers of the ready jobs that have prerequisites. */
  readonly #readyDependents = new RadixMap<true>();
  /** The numbers of the jobs that have run before, and are ready or delayed. */
  readonly #started = { ready: new RadixMap<true>(), delayed: new RadixMap<true>() };
  readonly #finished: FinishedTotals = { count: 0, bytes: 0, outputBytes: 0, unsuccessfulBytes: 0 };
  #bull: BullIndex | undefined;
  #readyCount = 0;
  #size = 0;
  readonly #memoryCounter: MemoryCounter;

  constructor(memory: MemoryCounter) {
    this.#memoryCounter = memory;
    this.#readyQueues = new RadixMap(memory);
  }

  get size(): number {
    return this.#size;
  }

  /** Undefined if the queue has had no job with BullMQ fields. */
  get bull(): BullIndex | undefined {
    return this.#bull;
  }

  /** The ready jobs by rank. */
  get ranks(): Pick<RadixMap<ReadyQueue>, 'get' | 'entries' | 'size'> {
    return this.#readyQueues;
  }

  get finished(): Readonly<FinishedTotals> {
    return this.#finished;
  }

  /** The numbers of the dead jobs that hold their groups while the queue is ordered. */
  get groupHolders(): Pick<RadixMap<true>, 'first' | 'size'> {
    return this.#groupHolders;
  }

  get firstReadyDependent(): number | undefined {
    return this.#readyDependents.first?.[0];
  }

  /** Yields the numbers of the oldest `limit` jobs that have run before. */
  *listStarted(kind: 'ready' | 'delayed', limit: number): Generator<number> {
    let count = 0;
    for (const [number] of this.#started[kind].entries()) {
      if (count === limit) return;
      count += 1;
      yield number;
    }
  }

  countClaimedIn(group: string): number {
    return this.#getStats(group).claimed;
  }

  get isEmpty(): boolean {
    return this.#size === 0 && this.#statsByGroup.size === 0;
  }

  countOf(state: JobState): number {
    return state === 'ready' ? this.#readyCount : this.getJobs(state).size;
  }

  /** Returns the next job to claim, skipping groups that have reached their limit. */
  next(limit?: GroupLimit): number | undefined {
    const isEligible = (group: string): boolean =>
      limit === undefined || limit(group, this.#getStats(group).claimed) > 0;
    for (const [, jobs] of this.#readyQueues.entries()) {
      const number = jobs.next(isEligible);
      if (number !== undefined) return number;
    }
    return undefined;
  }

  /** Counts the jobs that can be claimed now, given a limit per group. */
  claimable(limit?: GroupLimit): number {
    if (limit === undefined) return this.#readyCount;
    let count = 0;
    for (const [group, { ready, claimed }] of this.#statsByGroup) {
      count += Math.min(ready, Math.max(0, limit(group, claimed)));
    }
    return count;
  }

  /** Returns the jobs in a state other than `ready`, where priorities and groups do not apply. */
  getJobs(state: Exclude<JobState, 'ready'>): JobList {
    return this.#jobsByState.get(state) ?? emptyList;
  }

  /** Like `getJobs`, without the jobs that wait for a time on a BullMQ client's clock. */
  getTimedJobs(state: JobState): JobList {
    return this.#timedByState.get(state) ?? emptyList;
  }

  /** Adds a finished job to the totals, or subtracts it. */
  countFinished(job: JobRecord, sign: 1 | -1): void {
    this.#finished.count += sign;
    const bytes = sign * jobMemoryBytes(job);
    this.#finished.bytes += bytes;
    if (isUnsuccessful(job)) this.#finished.unsuccessfulBytes += bytes;
    this.#finished.outputBytes += sign * measureOutput(job);
  }

  /** Yields the oldest ready job of each priority. */
  *readyHeads(): Generator<number> {
    for (const [, { all: readyJobs }] of this.#readyQueues.entries())
      if (readyJobs.first !== undefined) yield readyJobs.first[1];
  }

  /** Yields the numbers of the jobs in a state, in queue order, starting at a cursor. */
  *jobsIn(state: JobState, from: JobCursor): Generator<readonly [at: JobCursor, number: number]> {
    if (state !== 'ready') {
      for (const [sortKey, number] of this.getJobs(state).entries(from.place)) {
        yield [{ line: 0, place: sortKey }, number];
      }
      return;
    }
    for (const [priorityRank, { all: readyJobs }] of this.#readyQueues.entries(from.line)) {
      const startOffset = priorityRank === from.line ? from.place : 0;
      for (const [sortKey, number] of readyJobs.entries(startOffset))
        yield [{ line: priorityRank, place: sortKey }, number];
    }
  }

  add(job: JobRecord): void {
    const { state, sortKey, number, group } = job;
    this.#size += 1;
    this.#findStartedList(job)?.set(number, true);
    if (job.bull !== undefined) {
      this.#bull ??= new BullIndex();
      this.#bull.add(job, job.bull);
    }
    if (isRetrying(job) || holdsGroup(job)) adjustCount(this.#retryingCounts, group, 1);
    if (holdsGroup(job)) this.#groupHolders.set(number, true);
    if (state === 'claimed') this.#adjustCount(group, 'claimed', 1);
    if (state === 'ready') {
      this.#readyCount += 1;
      if (job.flow?.parents.length) this.#readyDependents.set(number, true);
      this.#adjustCount(group, 'ready', 1);
      const jobs = this.#readyQueues.get(getRank(job)) ?? new ReadyQueue(this.#memoryCounter);
      if (jobs.size === 0) this.#readyQueues.set(getRank(job), jobs);
      jobs.add(group, sortKey, number, this.turnOf(group));
      return;
    }
    const jobs = this.#jobsByState.get(state) ?? new RadixMap(this.#memoryCounter);
    this.#jobsByState.set(state, jobs);
    jobs.set(sortKey, number);
    if (!isTimed(job)) return;
    const timedJobs = this.#timedByState.get(state) ?? new RadixMap();
    this.#timedByState.set(state, timedJobs);
    timedJobs.set(sortKey, number);
  }

  remove(job: JobRecord): void {
    const { state, sortKey, group } = job;
    this.#size -= 1;
    this.#findStartedList(job)?.delete(job.number);
    if (job.bull !== undefined) this.#bull?.remove(job, job.bull);
    if (isRetrying(job) || holdsGroup(job)) adjustCount(this.#retryingCounts, group, -1);
    if (holdsGroup(job)) this.#groupHolders.delete(job.number);
    if (state !== 'ready') {
      this.#jobsByState.get(state)?.delete(sortKey);
      if (this.getJobs(state).size === 0) this.#jobsByState.delete(state);
      this.#timedByState.get(state)?.delete(sortKey);
      if (this.#timedByState.get(state)?.size === 0) this.#timedByState.delete(state);
      if (state === 'claimed') this.#adjustCount(group, 'claimed', -1);
      return;
    }
    this.#readyCount -= 1;
    if (this.#readyDependents.size > 0) this.#readyDependents.delete(job.number);
    this.#adjustCount(group, 'ready', -1);
    const jobs = this.#readyQueues.get(getRank(job));
    jobs?.remove(group, sortKey, this.turnOf(group));
    if (jobs?.size === 0) this.#readyQueues.delete(getRank(job));
  }

  /** Whether other groups may be competing with this one. */
  hasOtherGroupsThan(group: string): boolean {
    return this.#statsByGroup.size > 1 || !this.#statsByGroup.has(group);
  }

  /** Whether the group has no ready or claimed jobs. */
  isIdle(group: string): boolean {
    const { ready, claimed } = this.#getStats(group);
    return ready + claimed === 0;
  }

  hasRetryingJob(group: string): boolean {
    return this.#retryingCounts.has(group);
  }

  turnOf(group: string): number | undefined {
    return this.#statsByGroup.get(group)?.turn;
  }

  /** Returns the groups' round-robin positions, sorted by group name. */
  turns(): (readonly [group: string, turn: number])[] {
    const groupPositions = [...this.#statsByGroup].flatMap(([group, { turn }]) =>
      turn === undefined ? [] : [[group, turn] as const],
    );
    return groupPositions.sort(([a], [b]) => (a < b ? -1 : 1));
  }

  setTurn(group: string, turn: number | undefined): void {
    const stats = this.#getStats(group);
    stats.turn = turn;
    this.#saveStats(group, stats);
    for (const [, jobs] of this.#readyQueues.entries()) jobs.markServed(group, turn);
  }

  #findStartedList(job: JobRecord): RadixMap<true> | undefined {
    if (isRetrying(job)) return this.#started.delayed;
    return job.state === 'ready' && job.run.token > 0 ? this.#started.ready : undefined;
  }

  #getStats(group: string): GroupStats {
    return this.#statsByGroup.get(group) ?? { ready: 0, claimed: 0, turn: undefined };
  }

  #adjustCount(group: string, counter: 'ready' | 'claimed', delta: number): void {
    const stats = this.#getStats(group);
    stats[counter] += delta;
    this.#saveStats(group, stats);
  }

  #saveStats(group: string, stats: GroupStats): void {
    const { ready, claimed, turn } = stats;
    if (ready + claimed === 0 && turn === undefined) this.#statsByGroup.delete(group);
    else this.#statsByGroup.set(group, stats);
  }
}
