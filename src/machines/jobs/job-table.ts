import { Alarms } from '../../common/collections/indexed-heap.ts';
import { NumberedMap } from '../../common/collections/radix-map.ts';
import type { MemoryCounter } from '../../common/types.ts';
import {
  bytesOfJob,
  isAtRest,
  isWaiting,
  type JobRecord,
  type JobState,
  numberOfId,
} from './job.ts';
import { jobMemoryBytes, queueBytes } from './memory.ts';
import { QueueLines } from './queue-index.ts';

/** When a group was served last: the one with the least turn comes next. */
export type GroupTurn = {
  readonly queue: string;
  readonly group: string;
  readonly turn: number;
};

/**
 * All jobs, and where each stands. Everything beside the jobs themselves and the turns of groups
 * follows from them: so to undo a change, or to restore a snapshot, is to put those back.
 */
export class JobTable {
  readonly #memory: MemoryCounter = { bytes: 0 };
  readonly #jobs = new NumberedMap<JobRecord>(this.#memory);
  readonly #numbers = new Map<string, number>();
  readonly #queues = new Map<string, QueueLines>();
  /** Numbers of the jobs that were claimed with one request. */
  readonly #claims = new Map<string, Set<number>>();
  /** Of those that are not at rest: who waits, or has waited, for each job. */
  readonly #children = new Map<number, NumberedMap<true>>();
  /** Jobs at rest of which others are still to be told. */
  readonly #telling = new NumberedMap<true>();
  /** Of what ends by the clock of the log. */
  readonly deadlines = new Alarms();
  /** Of what begins at a date. */
  readonly dates = new Alarms();
  #bytes = 0;

  get size(): number {
    return this.#jobs.size;
  }

  /** What all jobs take in memory, about. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Estimated memory of all jobs, queues and indexes, for the memory quota. */
  get memoryBytes(): number {
    return this.#memory.bytes + this.#queues.size * queueBytes;
  }

  get(number: number): JobRecord | undefined {
    return this.#jobs.get(number);
  }

  /** By the name that somebody has given it, or the cluster. */
  find(id: string): JobRecord | undefined {
    const number = numberOfId(id) ?? this.#numbers.get(id);
    const job = number === undefined ? undefined : this.#jobs.get(number);
    // A number does not name a job that has a name of its own.
    return job?.name === undefined || job.name === id ? job : undefined;
  }

  /** By number, from one on. */
  entries(from: number): Generator<readonly [number: number, job: JobRecord]> {
    return this.#jobs.entries(from);
  }

  /** Undefined when it has no jobs. */
  queue(name: string): QueueLines | undefined {
    return this.#queues.get(name);
  }

  /** In the order of their names. */
  queues(): (readonly [name: string, lines: QueueLines])[] {
    return [...this.#queues].sort(([a], [b]) => (a < b ? -1 : 1));
  }

  /** In all queues. */
  countOf(state: JobState): number {
    let count = 0;
    for (const lines of this.#queues.values()) count += lines.countOf(state);
    return count;
  }

  /** What a worker has got with one request and still has, in the order in which it got it. */
  claimed(id: string): JobRecord[] {
    const jobs = [...(this.#claims.get(id) ?? [])].flatMap(number => this.get(number) ?? []);
    return jobs.sort((a, b) => a.run.token - b.run.token);
  }

  /** Of all requests of workers that have jobs, in no order. */
  claims(): Iterable<readonly [id: string, numbers: ReadonlySet<number>]> {
    return this.#claims;
  }

  /** Jobs that are not at rest and name this one as a parent, by number. */
  childrenOf(number: number): NumberedMap<true> | undefined {
    return this.#children.get(number);
  }

  /** The first job at rest of which others are still to be told. */
  get firstTelling(): JobRecord | undefined {
    return this.get(this.#telling.first?.[0] ?? 0);
  }

  /** When a group was served last; undefined when nobody has had to wait for it. */
  setTurn(queue: string, group: string, turn: number | undefined): void {
    const lines = this.#linesOf(queue);
    lines.setTurn(group, turn);
    if (lines.isForgotten) this.#queues.delete(queue);
  }

  /** Puts one job in the place of another one of its number; or of none, or none in its place. */
  replace(before: JobRecord | undefined, after: JobRecord | undefined): void {
    const stays =
      before?.state === after?.state && before?.place === after?.place && before !== undefined;
    if (before !== undefined) {
      this.#bytes -= bytesOfJob(before);
      this.#memory.bytes -= jobMemoryBytes(before);
      if (!stays) this.#leave(before);
    }
    if (after !== undefined) {
      this.#bytes += bytesOfJob(after);
      this.#memory.bytes += jobMemoryBytes(after);
      this.#jobs.set(after.number, after);
      if (after.name !== undefined) this.#numbers.set(after.name, after.number);
      if (!stays) this.#enter(after);
      this.deadlines.set(after.number, deadlineOf(after));
      this.dates.set(after.number, dateOf(after));
      if (after.tellsFrom > 0) this.#telling.set(after.number, true);
      else if (this.#telling.size > 0) this.#telling.delete(after.number);
    } else if (before !== undefined) this.#forget(before);
  }

  /** Of all groups that have one. */
  turns(): readonly GroupTurn[] {
    return this.queues().flatMap(([queue, lines]) =>
      lines.turns().map(([group, turn]) => ({ queue, group, turn })),
    );
  }

  /** All jobs as they are now, by number. In O(1). */
  hold(): Iterable<readonly [number: number, job: JobRecord]> {
    return this.#jobs.hold();
  }

  #enter(job: JobRecord): void {
    this.#linesOf(job.queue).add(job);
    if (!isAtRest(job)) {
      for (const parent of job.flow?.parents ?? []) {
        const children = this.#children.get(parent) ?? new NumberedMap(this.#memory);
        this.#children.set(parent, children);
        children.set(job.number, true);
      }
    }
    const { claim } = job.run;
    if (claim === undefined) return;
    const numbers = this.#claims.get(claim.id) ?? new Set();
    this.#claims.set(claim.id, numbers.add(job.number));
  }

  #leave(job: JobRecord): void {
    const lines = this.#queues.get(job.queue);
    lines?.remove(job);
    if (lines?.isForgotten) this.#queues.delete(job.queue);
    for (const parent of job.flow?.parents ?? []) {
      const children = this.#children.get(parent);
      children?.delete(job.number);
      if (children?.size === 0) this.#children.delete(parent);
    }
    const { claim } = job.run;
    if (claim === undefined) return;
    const numbers = this.#claims.get(claim.id);
    numbers?.delete(job.number);
    if (numbers?.size === 0) this.#claims.delete(claim.id);
  }

  #linesOf(queue: string): QueueLines {
    const lines = this.#queues.get(queue) ?? new QueueLines(this.#memory);
    this.#queues.set(queue, lines);
    return lines;
  }

  #forget({ number, name }: JobRecord): void {
    this.#jobs.delete(number);
    this.#telling.delete(number);
    if (name !== undefined) this.#numbers.delete(name);
    this.deadlines.set(number, undefined);
    this.dates.set(number, undefined);
  }
}

/** Log time at which something happens to the job by itself. */
function deadlineOf(job: JobRecord): number | undefined {
  const { dueAtMs, expiresAtMs } = job;
  const endsAtMs = isWaiting(job) && expiresAtMs > 0 ? expiresAtMs : Number.POSITIVE_INFINITY;
  const atMs = Math.min(dueAtMs > 0 ? dueAtMs : Number.POSITIVE_INFINITY, endsAtMs);
  return atMs === Number.POSITIVE_INFINITY ? undefined : atMs;
}

const dateOf = ({ state, startsAtMs }: JobRecord): number | undefined =>
  state === 'scheduled' && startsAtMs > 0 ? startsAtMs : undefined;
