import { NumberedMap } from '../../common/collections/radix-map.ts';
import type { MemoryCounter } from '../../common/types.ts';

/** Numbers of jobs, by their places. */
export type Line = NumberedMap<number>;

type GroupLine = { readonly line: Line; turn: number };

/**
 * Jobs of one priority that are ready. Groups take turns: the one that was served longest ago comes
 * first, and within a group whoever has stood there longest. Jobs without a group are a group, too.
 */
export class GroupedLine {
  /** Of all groups. */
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

  /** `turn`: when the group was served last; undefined as long as it has not been. */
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

  /** The group was served just now, or never yet. */
  served(group: string, turn: number | undefined): void {
    const own = this.#groups.get(group);
    if (own !== undefined) this.#giveTurn(group, own, turn);
  }

  /** The job that comes next, of those groups that may have one. */
  next(mayHave: (group: string) => boolean): number | undefined {
    for (const [, group] of this.#turns.entries()) {
      if (mayHave(group)) return this.#groups.get(group)?.line.first?.[1];
    }
    return undefined;
  }

  /** A group that was never served comes when its first job came. */
  #giveTurn(group: string, own: GroupLine, served: number | undefined): void {
    const turn = served ?? own.line.first?.[0] ?? 0;
    if (own.line.size > 0 && turn === own.turn) return;
    if (own.turn > 0) this.#turns.delete(own.turn);
    own.turn = turn;
    if (own.line.size > 0) this.#turns.set(turn, group);
    else this.#groups.delete(group);
  }
}
