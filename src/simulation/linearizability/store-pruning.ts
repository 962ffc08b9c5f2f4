import type { Timed } from './checker.ts';
import type { StoreOperation, StoreTransaction } from './store-operations.ts';
import { hasCount, hasRows, type StoreState } from './store-state.ts';

type Range = Extract<StoreOperation, { readonly type: 'range' }>;
type Written = { readonly key: string; readonly value: string };

/**
 * What the whole history tells of each revision, whoever was told: so the search need not go on
 * behind a guess that somebody's answer refutes later.
 */
export class StoreClues {
  /** Revisions whose sets of changes were answered. */
  readonly #told = new Set<number>();
  /** By revision: what was seen, and was written then. */
  readonly #written = new Map<number, Written[]>();
  /** By revision: what ranges were then. */
  readonly #ranges = new Map<number, Range[]>();
  /** By revision: how many answers have named it as the newest one, and did not make it. */
  readonly #looks = new Map<number, number>();
  /** By key and value: when it was written, where somebody has seen it. */
  readonly #revisionOf = new Map<string, number>();

  /** By lease: how many answers to those who asked for it have found it alive. */
  readonly #sightings = new Map<number, number>();

  constructor(history: readonly Timed<StoreOperation>[]) {
    const puts = new Set<string>();
    for (const { operation } of history) {
      if (operation.type === 'transaction') this.#noteTransaction(operation, puts);
      if (operation.type !== 'keepAlive' && operation.type !== 'timeToLive') continue;
      const { lease, aliveMs } = operation;
      if (aliveMs === undefined) continue;
      this.#sightings.set(lease, (this.#sightings.get(lease) ?? 0) + 1);
    }
    for (const { operation } of history) {
      if (operation.type === 'range') this.#noteRange(operation, puts);
    }
  }

  /** Nobody is still to come who finds a lease alive that is over by then. */
  allowEnds(before: StoreState, after: StoreState): boolean {
    for (const [lease, { sightings }] of before.leases) {
      const isOver = !after.leases.has(lease);
      if (isOver && sightings !== (this.#sightings.get(lease) ?? 0)) return false;
    }
    return true;
  }

  /** Whether a change to the next revision fits to what was told of both. */
  allow(before: StoreState, after: StoreState, isTold: boolean): boolean {
    const { revision } = after;
    if (!isTold && this.#told.has(revision)) return false;
    if (!this.#isAsWritten(after)) return false;
    // Nobody will see the old state as the newest one any more: all who did have done so.
    if (before.looks !== (this.#looks.get(before.revision) ?? 0)) return false;
    return (this.#ranges.get(before.revision) ?? []).every(range => isAsTold(before, range));
  }

  #isAsWritten({ keys, revision }: StoreState): boolean {
    for (const { key, value } of this.#written.get(revision) ?? []) {
      const there = keys.get(key);
      if (there?.value !== value || there.revision !== revision) return false;
    }
    return [...keys].every(
      ([key, one]) =>
        one.revision !== revision ||
        (this.#revisionOf.get(`${key}=${one.value}`) ?? revision) === revision,
    );
  }

  #noteTransaction({ steps, told }: StoreTransaction, puts: Set<string>): void {
    for (const step of steps) if (step.type === 'put') puts.add(`${step.key}=${step.value}`);
    if (told?.type !== 'done' || !told.succeeded || told.revision === undefined) return;
    const hasWritten = steps.some(({ type }, place) => {
      const hasDeleted = type === 'delete' && told.found[place] !== 0;
      return type === 'put' || type === 'add' || hasDeleted;
    });
    if (hasWritten) this.#told.add(told.revision);
    else this.#noteLook(told.revision);
  }

  #noteLook(revision: number): void {
    this.#looks.set(revision, (this.#looks.get(revision) ?? 0) + 1);
  }

  #noteRange(range: Range, puts: ReadonlySet<string>): void {
    if (range.revision !== undefined) {
      const { revision, isPast } = range;
      listed(this.#ranges, revision).push(range);
      if (!isPast) this.#noteLook(revision);
    }
    for (const { key, value, revision } of range.rows ?? []) {
      listed(this.#written, revision).push({ key, value });
      // A sum may come twice; what was put, only once.
      if (puts.has(`${key}=${value}`)) this.#revisionOf.set(`${key}=${value}`, revision);
    }
  }
}

export const isAsTold = (state: StoreState, range: Range): boolean =>
  range.rows === undefined
    ? hasCount(state, range, range.count)
    : range.count === range.rows.length && hasRows(state, range, range.rows);

function listed<Item>(lists: Map<number, Item[]>, revision: number): Item[] {
  const known = lists.get(revision);
  if (known !== undefined) return known;
  const list: Item[] = [];
  lists.set(revision, list);
  return list;
}
