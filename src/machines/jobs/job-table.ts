import { adjustCount } from '../../common/collections/adjust-count.ts';
import { IndexedHeap } from '../../common/collections/indexed-heap.ts';
import { RadixMap } from '../../common/collections/radix-map.ts';
import type { MemoryCounter } from '../../common/types.ts';
import { isBullDelayed } from './bull/bull-job.ts';
import {
  estimateJobBytes,
  isTerminal,
  isUnsuccessful,
  isWaiting,
  type JobRecord,
  type JobState,
  parseJobNumber,
} from './job.ts';
import { bullSavings, bytesPerQueue, jobMemoryBytes } from './memory.ts';
import { QueueIndex } from './queue-index.ts';

/** A group's position in the round-robin order. The group with the lowest `turn` is served next. */
export type GroupTurn = {
  readonly queue: string;
  readonly group: string;
  readonly turn: number;
};

/**
 * All jobs and their indexes. The indexes are derived from the jobs and the groups' round-robin
 * positions, so a rollback or a snapshot restore only has to put those two back.
 */
export class JobTable {
  readonly #memoryCounter: MemoryCounter = { bytes: 0 };
  readonly #jobs = new RadixMap<JobRecord>(this.#memoryCounter);
  readonly #numbersByName = new Map<string, number>();
  readonly #queues = new Map<string, QueueIndex>();
  /** Job numbers by claim request ID. */
  readonly #jobNumbersByClaim = new Map<string, Set<number>>();
  /** The non-terminal dependents of each job. */
  readonly #dependentsByNumber = new Map<number, RadixMap<true>>();
  /** For each job, the number of its dependents that ended without success. */
  readonly #unsuccessfulDependentCounts = new Map<number, number>();
  /** Terminal jobs whose dependents have not all been notified yet. */
  readonly #endedToNotify = new RadixMap<true>();
  /** The next timeout of each job, on the replicated clock. */
  readonly deadlines = new IndexedHeap();
  /** Start times of scheduled jobs, in wall time. */
  readonly dates = new IndexedHeap();
  /** Whether `bullSavings` apply. It is set with the first BullMQ job at their feature level. */
  hasSavings = false;
  #bytes = 0;
  #bullJobCount = 0;
  #bullAttemptCount = 0;

  get size(): number {
    return this.#jobs.size;
  }

  get queueCount(): number {
    return this.#queues.size;
  }

  /** The number of claim requests that hold jobs. */
  get claimCount(): number {
    return this.#jobNumbersByClaim.size;
  }

  /** Approximate size of all jobs, for the `jobsMaxBytes` limit. */
  get bytes(): number {
    return this.#bytes - (this.hasSavings ? this.#bullJobCount * bullSavings.sizeBytes : 0);
  }

  /** Estimated memory of all jobs, queues and indexes, for the memory quota. */
  get memoryBytes(): number {
    const savedBytes =
      this.#bullJobCount * bullSavings.memoryBytes +
      this.#bullAttemptCount * bullSavings.attemptBytes;
    const bytes = this.#memoryCounter.bytes + this.#queues.size * bytesPerQueue;
    return this.hasSavings ? bytes - savedBytes : bytes;
  }

  get(number: number): JobRecord | undefined {
    return this.#jobs.get(number);
  }

  /** Finds a job by its custom or generated ID. */
  find(id: string): JobRecord | undefined {
    const number = parseJobNumber(id) ?? this.#numbersByName.get(id);
    const job = number === undefined ? undefined : this.#jobs.get(number);
    // A job with a custom ID cannot be addressed by its generated ID.
    return job?.name === undefined || job.name === id ? job : undefined;
  }

  /** Iterates over the jobs in number order, starting at `from`. */
  entries(from: number): Generator<readonly [number: number, job: JobRecord]> {
    return this.#jobs.entries(from);
  }

  /** Returns a queue's index, or undefined if the queue has no jobs. */
  queue(name: string): QueueIndex | undefined {
    return this.#queues.get(name);
  }

  /** Returns all queues, sorted by name. */
  queues(): (readonly [name: string, lines: QueueIndex])[] {
    return [...this.#queues].sort(([a], [b]) => (a < b ? -1 : 1));
  }

  /** Returns the names of all queues, in unspecified order. */
  queueNames(): Iterable<string> {
    return this.#queues.keys();
  }

  /** Counts the jobs in a state across all queues. */
  countOf(state: JobState): number {
    let count = 0;
    for (const queueIndex of this.#queues.values()) count += queueIndex.countOf(state);
    return count;
  }

  /** Returns the jobs still held under a claim request, in the order they were claimed. */
  claimed(id: string): JobRecord[] {
    const jobs = [...(this.#jobNumbersByClaim.get(id) ?? [])].flatMap(
      number => this.get(number) ?? [],
    );
    return jobs.sort((a, b) => a.run.token - b.run.token);
  }

  countClaimed(id: string): number {
    return this.#jobNumbersByClaim.get(id)?.size ?? 0;
  }

  countPrerequisites(id: string): number {
    return this.find(id)?.flow?.parents.length ?? 0;
  }

  /** Returns all claim requests that still hold jobs, in unspecified order. */
  claims(): Iterable<readonly [id: string, numbers: ReadonlySet<number>]> {
    return this.#jobNumbersByClaim;
  }

  /** Returns the numbers of a job's non-terminal dependents. */
  dependentsOf(number: number): RadixMap<true> | undefined {
    return this.#dependentsByNumber.get(number);
  }

  /** Whether a dependent that ended without success needs the job if it is retried. */
  isNeededForRetry(number: number): boolean {
    return this.#unsuccessfulDependentCounts.has(number);
  }

  /** The first terminal job whose dependents still have to be notified. */
  get nextEndedToNotify(): JobRecord | undefined {
    return this.get(this.#endedToNotify.first?.[0] ?? 0);
  }

  /** Sets a group's round-robin position. Undefined clears it. */
  setTurn(queue: string, group: string, turn: number | undefined): void {
    const queueIndex = this.#ensureQueue(queue);
    queueIndex.setTurn(group, turn);
    if (queueIndex.isEmpty) this.#queues.delete(queue);
  }

  /** Updates a job and its indexes. Omit `before` to insert, or `after` to delete. */
  replace(before: JobRecord | undefined, after: JobRecord | undefined): void {
    const keepsPosition =
      before?.state === after?.state &&
      before?.sortKey === after?.sortKey &&
      before?.startsAtMs === after?.startsAtMs &&
      before?.bull?.spec.id === after?.bull?.spec.id &&
      before !== undefined;
    if (before !== undefined) {
      this.#count(before, -1);
      if (!keepsPosition) this.#removeFromIndexes(before);
    }
    if (after !== undefined) {
      this.#jobs.set(after.number, after);
      if (after.name !== undefined) this.#numbersByName.set(after.name, after.number);
      if (!keepsPosition) this.#addToIndexes(after);
      this.#count(after, 1);
      this.deadlines.set(after.number, getDeadline(after));
      this.dates.set(after.number, getStartDate(after));
      if (after.nextDependent > 0) this.#endedToNotify.set(after.number, true);
      else if (this.#endedToNotify.size > 0) this.#endedToNotify.delete(after.number);
    } else if (before !== undefined) this.#delete(before);
  }

  /** Returns the round-robin position of every group that has one. */
  turns(): readonly GroupTurn[] {
    return this.queues().flatMap(([queue, queueIndex]) =>
      queueIndex.turns().map(([group, turn]) => ({ queue, group, turn })),
    );
  }

  /** Returns a point-in-time view of all jobs in number order, in O(1). */
  capture(): Iterable<readonly [number: number, job: JobRecord]> {
    return this.#jobs.snapshot();
  }

  /** Adds an indexed job to the totals, or subtracts it. */
  #count(job: JobRecord, sign: 1 | -1): void {
    this.#bytes += sign * estimateJobBytes(job);
    this.#memoryCounter.bytes += sign * jobMemoryBytes(job);
    if (isTerminal(job)) this.#queues.get(job.queue)?.countFinished(job, sign);
    if (job.flow !== undefined && isUnsuccessful(job)) {
      for (const prerequisite of job.flow.parents)
        adjustCount(this.#unsuccessfulDependentCounts, prerequisite, sign);
    }
    if (job.bull === undefined) return;
    this.#bullJobCount += sign;
    this.#bullAttemptCount += sign * job.run.attempts.length;
  }

  #addToIndexes(job: JobRecord): void {
    this.#ensureQueue(job.queue).add(job);
    if (!isTerminal(job)) {
      for (const prerequisite of job.flow?.parents ?? []) {
        const dependents =
          this.#dependentsByNumber.get(prerequisite) ?? new RadixMap(this.#memoryCounter);
        this.#dependentsByNumber.set(prerequisite, dependents);
        dependents.set(job.number, true);
      }
    }
    const { claim } = job.run;
    if (claim === undefined) return;
    const jobNumbers = this.#jobNumbersByClaim.get(claim.id) ?? new Set();
    this.#jobNumbersByClaim.set(claim.id, jobNumbers.add(job.number));
  }

  #removeFromIndexes(job: JobRecord): void {
    const queueIndex = this.#queues.get(job.queue);
    queueIndex?.remove(job);
    if (queueIndex?.isEmpty) this.#queues.delete(job.queue);
    for (const prerequisite of job.flow?.parents ?? []) {
      const dependents = this.#dependentsByNumber.get(prerequisite);
      dependents?.delete(job.number);
      if (dependents?.size === 0) this.#dependentsByNumber.delete(prerequisite);
    }
    const { claim } = job.run;
    if (claim === undefined) return;
    const jobNumbers = this.#jobNumbersByClaim.get(claim.id);
    jobNumbers?.delete(job.number);
    if (jobNumbers?.size === 0) this.#jobNumbersByClaim.delete(claim.id);
  }

  #ensureQueue(queue: string): QueueIndex {
    const queueIndex = this.#queues.get(queue) ?? new QueueIndex(this.#memoryCounter);
    this.#queues.set(queue, queueIndex);
    return queueIndex;
  }

  #delete({ number, name }: JobRecord): void {
    this.#jobs.delete(number);
    this.#endedToNotify.delete(number);
    if (name !== undefined) this.#numbersByName.delete(name);
    this.deadlines.set(number, undefined);
    this.dates.set(number, undefined);
  }
}

/** Returns the log time of the job's next timer, if any. */
function getDeadline(job: JobRecord): number | undefined {
  const { dueAtMs, expiresAtMs } = job;
  const endsAtMs = isWaiting(job) && expiresAtMs > 0 ? expiresAtMs : Number.POSITIVE_INFINITY;
  const atMs = Math.min(dueAtMs > 0 ? dueAtMs : Number.POSITIVE_INFINITY, endsAtMs);
  return atMs === Number.POSITIVE_INFINITY ? undefined : atMs;
}

const getStartDate = (job: JobRecord): number | undefined =>
  job.state === 'scheduled' && job.startsAtMs > 0 && !isBullDelayed(job)
    ? job.startsAtMs
    : undefined;
