import type { Timed } from './checker.ts';
import type { StoreOperation, StoreTransaction } from './store-operations.ts';
import { hasCount, hasRows, type StoreState } from './store-state.ts';

type Range = Extract<StoreOperation, { readonly type: 'range' }>;
type Written = { readonly key: string; readonly value: string };

/**
 * Indexes all responses in a history by revision, so that the search can prune a branch as soon as
 * it contradicts a later response.
 */
export class StoreClues {
  /** Revisions created by acknowledged writes. */
  readonly #told = new Set<number>();
  /** The values that readers observed, by the revision that wrote them. */
  readonly #written = new Map<number, Written[]>();
  /** Range read results, by revision. */
  readonly #ranges = new Map<number, Range[]>();
  /** For each revision, the number of non-writing operations that reported it as current. */
  readonly #looks = new Map<number, number>();
  /** The revision that wrote each observed `key=value` pair. */
  readonly #revisionOf = new Map<string, number>();

  /** For each lease, the number of responses that reported it as alive. */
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

  /** Allows a lease to end only after all operations that saw it alive have been linearized. */
  allowEnds(before: StoreState, after: StoreState): boolean {
    for (const [lease, { sightings }] of before.leases) {
      const isOver = !after.leases.has(lease);
      if (isOver && sightings !== (this.#sightings.get(lease) ?? 0)) return false;
    }
    return true;
  }

  /** Returns whether moving to the next revision agrees with all responses about both revisions. */
  allow(before: StoreState, after: StoreState, isTold: boolean): boolean {
    const { revision } = after;
    if (!isTold && this.#told.has(revision)) return false;
    if (!this.#isAsWritten(after)) return false;
    // Every operation that saw the old revision as current must already be linearized.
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
      // Only values written by a put are unique. An add may produce the same sum twice.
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
