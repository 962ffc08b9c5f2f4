import { RadixMap } from '../../common/collections/radix-map.ts';
import type { MemoryCounter } from '../../common/types.ts';

/** Job numbers in FIFO order, keyed by each job's sort key (`place`). */
export type JobList = RadixMap<number>;

type GroupQueue = { readonly jobs: JobList; turn: number };

/**
 * The ready jobs of one priority, served round-robin across groups: the least recently served group
 * goes first, and each group is FIFO. Ungrouped jobs form one group.
 */
export class ReadyQueue {
  /** The jobs of all groups. */
  readonly all: JobList;
  readonly #groups = new Map<string, GroupQueue>();
  readonly #roundRobinOrder: RadixMap<string>;
  readonly #memory: MemoryCounter;

  constructor(memory: MemoryCounter) {
    this.#memory = memory;
    this.all = new RadixMap(memory);
    this.#roundRobinOrder = new RadixMap(memory);
  }

  get size(): number {
    return this.all.size;
  }

  /**
   * Enqueues a job. `turn` sets the group's round-robin position: it is the fencing token of the
   * group's last claim, or undefined if there was none.
   */
  add(
    group: string,
    sortKey: number,
    jobNumber: number,
    roundRobinPosition: number | undefined,
  ): void {
    this.all.set(sortKey, jobNumber);
    const groupQueue = this.#groups.get(group) ?? { jobs: new RadixMap(this.#memory), turn: 0 };
    this.#groups.set(group, groupQueue);
    groupQueue.jobs.set(sortKey, jobNumber);
    this.#reorder(group, groupQueue, roundRobinPosition);
  }

  remove(group: string, sortKey: number, roundRobinPosition: number | undefined): void {
    const groupQueue = this.#groups.get(group);
    if (groupQueue === undefined) return;
    this.all.delete(sortKey);
    groupQueue.jobs.delete(sortKey);
    this.#reorder(group, groupQueue, roundRobinPosition);
  }

  /** Updates the group's position in the round-robin order. */
  markServed(group: string, roundRobinPosition: number | undefined): void {
    const groupQueue = this.#groups.get(group);
    if (groupQueue !== undefined) this.#reorder(group, groupQueue, roundRobinPosition);
  }

  /** Returns the next job, considering only eligible groups. */
  next(isEligible: (group: string) => boolean): number | undefined {
    // The first group is usually eligible, and finding it costs much less than an iterator.
    const [firstTurn = 0, firstGroup] = this.#roundRobinOrder.first ?? [];
    if (firstGroup === undefined) return undefined;
    if (isEligible(firstGroup)) return this.#groups.get(firstGroup)?.jobs.first?.[1];
    for (const [, group] of this.#roundRobinOrder.entries(firstTurn + 1)) {
      if (isEligible(group)) return this.#groups.get(group)?.jobs.first?.[1];
    }
    return undefined;
  }

  /** Reorders a group. A group that was never served is ordered by its oldest job. */
  #reorder(group: string, groupQueue: GroupQueue, lastClaimToken: number | undefined): void {
    const roundRobinPosition = lastClaimToken ?? groupQueue.jobs.first?.[0] ?? 0;
    if (groupQueue.jobs.size > 0 && roundRobinPosition === groupQueue.turn) return;
    // Insert before deleting, because a map that becomes empty discards its nodes.
    if (groupQueue.jobs.size > 0) this.#roundRobinOrder.set(roundRobinPosition, group);
    else this.#groups.delete(group);
    if (groupQueue.turn > 0) this.#roundRobinOrder.delete(groupQueue.turn);
    groupQueue.turn = roundRobinPosition;
  }
}
