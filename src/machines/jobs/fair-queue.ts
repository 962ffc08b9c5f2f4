import { NumberedMap } from '../../common/collections/radix-map.ts';
import type { MemoryCounter } from '../../common/types.ts';

/** Job numbers in FIFO order, keyed by each job's sort key (`place`). */
export type Line = NumberedMap<number>;

type GroupLine = { readonly line: Line; turn: number };

/**
 * The ready jobs of one priority, served round-robin across groups: the least recently served group
 * goes first, and each group is FIFO. Ungrouped jobs form one group.
 */
export class GroupedLine {
  /** The jobs of all groups. */
  readonly all: Line;
  readonly #groups = new Map<string, GroupLine>();
  readonly #turns: NumberedMap<string>;
  readonly #memory: MemoryCounter;

  constructor(memory: MemoryCounter) {
    this.#memory = memory;
    this.all = new NumberedMap(memory);
    this.#turns = new NumberedMap(memory);
  }

  get size(): number {
    return this.all.size;
  }

  /** Enqueues a job. `turn` is the token of the group's last claim, or undefined if it has none. */
  add(group: string, place: number, number: number, turn: number | undefined): void {
    this.all.set(place, number);
    const own = this.#groups.get(group) ?? { line: new NumberedMap(this.#memory), turn: 0 };
    this.#groups.set(group, own);
    own.line.set(place, number);
    this.#giveTurn(group, own, turn);
  }

  remove(group: string, place: number, turn: number | undefined): void {
    const own = this.#groups.get(group);
    if (own === undefined) return;
    this.all.delete(place);
    own.line.delete(place);
    this.#giveTurn(group, own, turn);
  }

  /** Updates the group's position in the round-robin order. */
  served(group: string, turn: number | undefined): void {
    const own = this.#groups.get(group);
    if (own !== undefined) this.#giveTurn(group, own, turn);
  }

  /** Returns the next job, considering only eligible groups. */
  next(mayHave: (group: string) => boolean): number | undefined {
    for (const [, group] of this.#turns.entries()) {
      if (mayHave(group)) return this.#groups.get(group)?.line.first?.[1];
    }
    return undefined;
  }

  /** Reorders a group. A group that was never served is ordered by its oldest job. */
  #giveTurn(group: string, own: GroupLine, served: number | undefined): void {
    const turn = served ?? own.line.first?.[0] ?? 0;
    if (own.line.size > 0 && turn === own.turn) return;
    if (own.turn > 0) this.#turns.delete(own.turn);
    own.turn = turn;
    if (own.line.size > 0) this.#turns.set(turn, group);
    else this.#groups.delete(group);
  }
}
