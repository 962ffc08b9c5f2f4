import { NumberedMap } from '../../common/collections/radix-map.ts';
import type { MemoryCounter } from '../../common/types.ts';
import { GroupedLine, type Line } from './fair-queue.ts';
import { type JobRecord, type JobState, priorityMax } from './job.ts';

const noLine: Line = new NumberedMap();

/** A pagination cursor into the jobs of one queue and state. */
export type JobPlace = {
  /** Priority rank for ready jobs, where 0 is the highest priority. Always 0 for other states. */
  readonly line: number;
  readonly place: number;
};
const lineOfPriority = (priority: number): number => priorityMax - priority;

/** Counters for a group that has ready or claimed jobs, or a round-robin position. */
type GroupStanding = {
  ready: number;
  claimed: number;
  /** Token of the group's last claim. Undefined if no other group was competing. */
  turn: number | undefined;
};

/** Indexes the jobs of one queue by state, each in FIFO order. */
export class QueueLines {
  readonly #lines = new Map<JobState, Line>();
  /** Ready jobs by priority, highest first. */
  readonly #ready: NumberedMap<GroupedLine>;
  readonly #groups = new Map<string, GroupStanding>();
  #readyCount = 0;
  #size = 0;
  readonly #memory: MemoryCounter;

  constructor(memory: MemoryCounter) {
    this.#memory = memory;
    this.#ready = new NumberedMap(memory);
  }

  get size(): number {
    return this.#size;
  }

  get isForgotten(): boolean {
    return this.#size === 0 && this.#groups.size === 0;
  }

  countOf(state: JobState): number {
    return state === 'ready' ? this.#readyCount : this.lineOf(state).size;
  }

  /** Returns the next job to claim, skipping groups that already have `groupMax` claimed jobs. */
  next(groupMax = Number.POSITIVE_INFINITY): number | undefined {
    const mayHave = (group: string): boolean => this.#standing(group).claimed < groupMax;
    for (const [, line] of this.#ready.entries()) {
      const number = line.next(mayHave);
      if (number !== undefined) return number;
    }
    return undefined;
  }

  /** Counts the jobs that can be claimed now, given a per-group concurrency limit. */
  claimable(groupMax = Number.POSITIVE_INFINITY): number {
    if (groupMax === Number.POSITIVE_INFINITY) return this.#readyCount;
    let count = 0;
    for (const { ready, claimed } of this.#groups.values()) {
      count += Math.min(ready, Math.max(0, groupMax - claimed));
    }
    return count;
  }

  /** Returns the jobs in a state other than `ready`, where priorities and groups do not apply. */
  lineOf(state: Exclude<JobState, 'ready'>): Line {
    return this.#lines.get(state) ?? noLine;
  }

  /** Yields the oldest ready job of each priority. */
  *firstsReady(): Generator<number> {
    for (const [, { all }] of this.#ready.entries())
      if (all.first !== undefined) yield all.first[1];
  }

  /** Yields the numbers of the jobs in a state, in queue order, starting at a cursor. */
  *jobsIn(state: JobState, from: JobPlace): Generator<readonly [at: JobPlace, number: number]> {
    if (state !== 'ready') {
      for (const [place, number] of this.lineOf(state).entries(from.place)) {
        yield [{ line: 0, place }, number];
      }
      return;
    }
    for (const [line, { all }] of this.#ready.entries(from.line)) {
      const first = line === from.line ? from.place : 0;
      for (const [place, number] of all.entries(first)) yield [{ line, place }, number];
    }
  }

  add(job: JobRecord): void {
    const { state, priority, place, number, group } = job;
    this.#size += 1;
    if (state === 'claimed') this.#count(group, 'claimed', 1);
    if (state === 'ready') {
      this.#readyCount += 1;
      this.#count(group, 'ready', 1);
      const line = this.#ready.get(lineOfPriority(priority)) ?? new GroupedLine(this.#memory);
      if (line.size === 0) this.#ready.set(lineOfPriority(priority), line);
      line.add(group, place, number, this.turnOf(group));
      return;
    }
    const line = this.#lines.get(state) ?? new NumberedMap(this.#memory);
    this.#lines.set(state, line);
    line.set(place, number);
  }

  remove({ state, priority, place, group }: JobRecord): void {
    this.#size -= 1;
    if (state !== 'ready') {
      this.#lines.get(state)?.delete(place);
      if (this.lineOf(state).size === 0) this.#lines.delete(state);
      if (state === 'claimed') this.#count(group, 'claimed', -1);
      return;
    }
    this.#readyCount -= 1;
    this.#count(group, 'ready', -1);
    const line = this.#ready.get(lineOfPriority(priority));
    line?.remove(group, place, this.turnOf(group));
    if (line?.size === 0) this.#ready.delete(lineOfPriority(priority));
  }

  /** Whether other groups may be competing with this one. */
  hasOtherGroupsThan(group: string): boolean {
    return this.#groups.size > 1 || !this.#groups.has(group);
  }

  /** Whether the group has no ready or claimed jobs. */
  isIdle(group: string): boolean {
    const { ready, claimed } = this.#standing(group);
    return ready + claimed === 0;
  }

  turnOf(group: string): number | undefined {
    return this.#groups.get(group)?.turn;
  }

  /** Returns the groups' round-robin positions, sorted by group name. */
  turns(): (readonly [group: string, turn: number])[] {
    const all = [...this.#groups].flatMap(([group, { turn }]) =>
      turn === undefined ? [] : [[group, turn] as const],
    );
    return all.sort(([a], [b]) => (a < b ? -1 : 1));
  }

  setTurn(group: string, turn: number | undefined): void {
    const standing = this.#standing(group);
    standing.turn = turn;
    this.#keep(group, standing);
    for (const [, line] of this.#ready.entries()) line.served(group, turn);
  }

  #standing(group: string): GroupStanding {
    return this.#groups.get(group) ?? { ready: 0, claimed: 0, turn: undefined };
  }

  #count(group: string, what: 'ready' | 'claimed', by: number): void {
    const standing = this.#standing(group);
    standing[what] += by;
    this.#keep(group, standing);
  }

  #keep(group: string, standing: GroupStanding): void {
    const { ready, claimed, turn } = standing;
    if (ready + claimed === 0 && turn === undefined) this.#groups.delete(group);
    else this.#groups.set(group, standing);
  }
}
