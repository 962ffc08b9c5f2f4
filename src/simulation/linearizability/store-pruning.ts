import type { Timed } from './checker.ts';
import type { StoreOperation, StoreTransaction } from './store-operations.ts';
import { hasCount, hasRows, type StoreState } from './store-state.ts';

type RangeRead = Extract<StoreOperation, { readonly type: 'range' }>;
type KeyWrite = { readonly key: string; readonly value: string };

/**
 * Indexes all responses in a history by revision, so that the search can prune a branch as soon as
 * it contradicts a later response.
 */
export class SearchPruner {
  /** Revisions created by acknowledged writes. */
  readonly #ackedRevisions = new Set<number>();
  /** The values that readers observed, by the revision that wrote them. */
  readonly #writesByRevision = new Map<number, KeyWrite[]>();
  /** Range read results, by revision. */
  readonly #rangeReadsByRevision = new Map<number, RangeRead[]>();
  /** For each revision, the number of non-writing operations that reported it as current. */
  readonly #readCounts = new Map<number, number>();
  /** The revision that wrote each observed `key=value` pair. */
  readonly #revisionByValue = new Map<string, number>();

  /** For each lease, the number of responses that reported it as alive. */
  readonly #aliveCounts = new Map<number, number>();

  constructor(history: readonly Timed<StoreOperation>[]) {
    const putPairs = new Set<string>();
    for (const { operation } of history) {
      if (operation.type === 'transaction') this.#indexTransaction(operation, putPairs);
      if (operation.type !== 'keepAlive' && operation.type !== 'timeToLive') continue;
      const { lease, remainingTtlMs } = operation;
      if (remainingTtlMs === undefined) continue;
      this.#aliveCounts.set(lease, (this.#aliveCounts.get(lease) ?? 0) + 1);
    }
    for (const { operation } of history) {
      if (operation.type === 'range') this.#indexRange(operation, putPairs);
    }
  }

  /** Allows a lease to end only after all operations that saw it alive have been linearized. */
  allowsExpiries(before: StoreState, after: StoreState): boolean {
    for (const [lease, { aliveCount }] of before.leases) {
      const hasEnded = !after.leases.has(lease);
      if (hasEnded && aliveCount !== (this.#aliveCounts.get(lease) ?? 0)) return false;
    }
    return true;
  }

  /**
   * Whether the step from `before` to the next revision is consistent with everything that clients
   * observed at either revision.
   */
  allowsTransition(before: StoreState, after: StoreState, hasRevision: boolean): boolean {
    const { revision } = after;
    if (!hasRevision && this.#ackedRevisions.has(revision)) return false;
    if (!this.#matchesWrites(after)) return false;
    // Every operation that saw the old revision as current must already be linearized.
    if (before.looks !== (this.#readCounts.get(before.revision) ?? 0)) return false;
    return (this.#rangeReadsByRevision.get(before.revision) ?? []).every(range =>
      matchesRange(before, range),
    );
  }

  #matchesWrites({ keys, revision }: StoreState): boolean {
    for (const { key, value } of this.#writesByRevision.get(revision) ?? []) {
      const storedKey = keys.get(key);
      if (storedKey?.value !== value || storedKey.revision !== revision) return false;
    }
    return [...keys].every(
      ([key, record]) =>
        record.revision !== revision ||
        (this.#revisionByValue.get(`${key}=${record.value}`) ?? revision) === revision,
    );
  }

  #indexTransaction(
    { steps, result: observedResult }: StoreTransaction,
    putPairs: Set<string>,
  ): void {
    for (const step of steps) if (step.type === 'put') putPairs.add(`${step.key}=${step.value}`);
    if (
      observedResult?.type !== 'done' ||
      !observedResult.succeeded ||
      observedResult.revision === undefined
    )
      return;
    const hasWritten = steps.some(({ type }, index) => {
      const hasDeleted = type === 'delete' && observedResult.found[index] !== 0;
      const hasPut = type === 'put' && observedResult.found[index] !== 'skipped';
      return hasPut || type === 'add' || hasDeleted;
    });
    if (hasWritten) this.#ackedRevisions.add(observedResult.revision);
    else this.#countRead(observedResult.revision);
  }

  #countRead(revision: number): void {
    this.#readCounts.set(revision, (this.#readCounts.get(revision) ?? 0) + 1);
  }

  #indexRange(range: RangeRead, putPairs: ReadonlySet<string>): void {
    if (range.revision !== undefined) {
      const { revision, isHistorical } = range;
      getOrCreateList(this.#rangeReadsByRevision, revision).push(range);
      if (!isHistorical) this.#countRead(revision);
    }
    for (const { key, value, revision } of range.rows ?? []) {
      getOrCreateList(this.#writesByRevision, revision).push({ key, value });
      // Only values written by a put are unique. An add may produce the same sum twice.
      if (putPairs.has(`${key}=${value}`)) this.#revisionByValue.set(`${key}=${value}`, revision);
    }
  }
}

export const matchesRange = (state: StoreState, range: RangeRead): boolean =>
  range.rows === undefined
    ? hasCount(state, range, range.count)
    : range.count === range.rows.length && hasRows(state, range, range.rows);

function getOrCreateList<Item>(lists: Map<number, Item[]>, revision: number): Item[] {
  const existingList = lists.get(revision);
  if (existingList !== undefined) return existingList;
  const list: Item[] = [];
  lists.set(revision, list);
  return list;
}
