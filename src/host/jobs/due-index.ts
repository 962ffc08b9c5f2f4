import { MinHeap } from '../../common/collections/min-heap.ts';
import type { PersistentMap } from '../../common/collections/persistent-map.ts';

/** One version of a row. */
export type DueRow<Row> = {
  readonly key: string;
  readonly row: Row;
  readonly dueMs: number;
  /** Undefined while the row is not in the queue. */
  heapIndex: number | undefined;
  /** Whether an entry with its operation had no effect, so that it must not share another. */
  isIsolated: boolean;
  /** Whether its operation had no effect even in an entry of its own. */
  isRefused: boolean;
};

/**
 * Queues the rows of a replicated table by due time. Finding a due time can take a millisecond, so
 * it is done in slices, and only for rows that are new or have changed.
 */
export class DueIndex<Row extends object> {
  readonly #findDueMs: (row: Row) => number;
  readonly #items = new Map<string, DueRow<Row>>();
  readonly #queue = new MinHeap<DueRow<Row>>({
    winsTie: (a, b) => a.key < b.key,
    onMove: (item, index) => {
      item.heapIndex = index;
    },
  });
  #rows: PersistentMap<Row>;
  /** The part of the initial table that is not indexed yet. */
  #initialRows: Iterator<readonly [string, Row]> | undefined;
  readonly #changedKeys = new Set<string>();

  constructor(rows: PersistentMap<Row>, findDueMs: (row: Row) => number) {
    this.#rows = rows;
    this.#initialRows = rows.entries();
    this.#findDueMs = findDueMs;
  }

  /** Whether all rows have a due time. */
  get isComplete(): boolean {
    return this.#initialRows === undefined && this.#changedKeys.size === 0;
  }

  /** The queued row with the earliest due time. */
  get first(): DueRow<Row> | undefined {
    return this.#queue.first;
  }

  /** Whether the item is the current version of its row. */
  has(item: DueRow<Row>): boolean {
    return this.#items.get(item.key) === item;
  }

  /** Includes the rows that are not in the queue. */
  listDueBefore(atMs: number): DueRow<Row>[] {
    return [...this.#items.values()].filter(({ dueMs }) => dueMs < atMs);
  }

  /** Forgets the rows that differ in a newer version of the table. */
  follow(rows: PersistentMap<Row>): void {
    if (rows === this.#rows) return;
    for (const { key, after } of rows.differences(this.#rows)) {
      const item = this.#items.get(key);
      if (item !== undefined) this.dequeue(item);
      this.#items.delete(key);
      if (after === undefined) this.#changedKeys.delete(key);
      else this.#changedKeys.add(key);
    }
    this.#rows = rows;
  }

  /** Indexes rows for one slice. Changed and initial rows take turns, so that neither starve. */
  fill(isSliceOver: () => boolean): void {
    const changedKeys = this.#changedKeys.values();
    do {
      const changed = changedKeys.next();
      if (changed.done !== true) this.#add(changed.value);
      const initial = this.#initialRows?.next();
      if (initial?.done === false) this.#add(initial.value[0]);
      else this.#initialRows = undefined;
    } while (!this.isComplete && !isSliceOver());
  }

  /** Returns a dequeued row to the queue, unless it has changed. */
  enqueue(item: DueRow<Row>): void {
    if (this.has(item)) this.#queue.insert(item.dueMs, item);
  }

  dequeue(item: DueRow<Row>): void {
    if (item.heapIndex !== undefined) this.#queue.removeAt(item.heapIndex);
    item.heapIndex = undefined;
  }

  #add(key: string): void {
    this.#changedKeys.delete(key);
    const row = this.#rows.get(key);
    if (row === undefined || this.#items.has(key)) return;
    const dueMs = this.#findDueMs(row);
    const item = { key, row, dueMs, heapIndex: undefined, isIsolated: false, isRefused: false };
    this.#items.set(key, item);
    this.enqueue(item);
  }
}
