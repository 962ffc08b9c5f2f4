import { count, fields, integer, optional, text } from '../../../src/common/codec/codecs.ts';
import { quoteToken } from '../../../src/common/tokenize.ts';
import type { Draft, Slot } from '../../../src/machines/contract/draft.ts';
import {
  condition,
  machine,
  noLeases,
  operation,
  persisted,
  query,
} from '../../../src/machines/contract/machine.ts';
import { needs } from '../../../src/machines/contract/permission.ts';

/** A stored counter. Records are immutable; an update replaces the record. */
export type Counter = {
  readonly name: string;
  readonly value: number;
  /** Log time at which the counter expires. */
  readonly endsAtMs: number;
};

/** A mutable table. Modify it only when a transaction commits. */
export class CounterTable {
  /** All counters have the same lifetime, so insertion order is also expiry order. */
  #counters = new Map<string, Counter>();
  #isCaptured = false;

  get size(): number {
    return this.#counters.size;
  }

  get(name: string): Counter | undefined {
    return this.#counters.get(name);
  }

  values(): IterableIterator<Counter> {
    return this.#counters.values();
  }

  put(counter: Counter): void {
    this.remove(counter.name);
    this.#counters.set(counter.name, counter);
  }

  remove(name: string): void {
    // Copy on write: a capture may still be reading the current map.
    if (this.#isCaptured) this.#counters = new Map(this.#counters);
    this.#isCaptured = false;
    this.#counters.delete(name);
  }

  /** Returns a point-in-time view of the counters in O(1). */
  capture(): Iterable<Counter> {
    this.#isCaptured = true;
    return this.#counters.values();
  }
}

export type CountersState = { readonly table: CounterTable };

const countersSlot: Slot<CountersState, 'counters'> = {
  name: 'counters',
  create: () => ({ table: new CounterTable() }),
};

const lifetimeMs = 60_000;
const name = text({ min: 1, max: 1024 });

/** Returns the transaction's pending writes, which reach the table at commit. */
const pendingWrites = (draft: Draft): Map<string, Counter> =>
  draft.scratch(countersSlot, () => {
    const counters = new Map<string, Counter>();
    draft.onCommit(() => {
      for (const counter of counters.values()) draft.get(countersSlot).table.put(counter);
    });
    return counters;
  });

const readValue = (draft: Draft, name: string): number =>
  (pendingWrites(draft).get(name) ?? draft.get(countersSlot).table.get(name))?.value ?? 0;

const add = operation({
  code: 1,
  input: { name, by: integer },
  output: { value: count() },
  permission: ({ name }) => needs.keyPrefix('write', `counters/${name}`),
  apply: (draft, { name, by }) => {
    const value = readValue(draft, name) + by;
    draft.require(value >= 0 && Number.isSafeInteger(value), 'notACount');
    pendingWrites(draft).set(name, { name, value, endsAtMs: draft.at.nowMs + lifetimeMs });
    return { value };
  },
  text: ({ name, by }) => `COUNT ${quoteToken(name)} ${by}`,
});

const atLeast = condition({
  code: 1,
  input: { name, value: count() },
  permission: ({ name }) => needs.keyPrefix('read', `counters/${name}`),
  holds: (draft, { name, value }) => readValue(draft, name) >= value,
});

const get = query({
  input: { name },
  output: { value: optional(count()) },
  permission: ({ name }) => needs.keyPrefix('read', `counters/${name}`),
  execute: ({ table }: CountersState, { name }) => ({ value: table.get(name)?.value }),
});

function expireCounters(draft: Draft, limit: number): number {
  const { table } = draft.get(countersSlot);
  const expired: string[] = [];
  for (const { name, endsAtMs } of table.values()) {
    if (endsAtMs > draft.at.nowMs || expired.length === limit) break;
    expired.push(name);
  }
  draft.onCommit(() => {
    for (const name of expired) table.remove(name);
  });
  return expired.length;
}

/** Named counters that expire one minute after their last update. */
export const counters = machine(countersSlot, {
  code: 8,
  since: 6,
  operations: { add },
  conditions: { atLeast },
  queries: { get },
  due: {
    nextMs: ({ table }: CountersState) => table.values().next().value?.endsAtMs,
    fire: expireCounters,
  },
  leaseEnded: noLeases,
  parts: {
    table: persisted({
      row: fields({ name, value: count(), endsAtMs: count() }),
      capture: (table: CounterTable) => table.capture(),
      restore: rows => {
        const table = new CounterTable();
        for (const counter of rows) table.put(counter);
        return table;
      },
    }),
  },
  changes: undefined,
  afterRestore: state => state,
  memoryBytes: ({ table }) => table.size * 300,
  metrics: ({ table }) => ({ counters: table.size }),
});
