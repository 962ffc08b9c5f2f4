import type { StoreRange, StoreRow } from './store-operations.ts';

type Key = {
  readonly value: string;
  readonly revision: number;
  /** 0: none. Below: one of its own. */
  readonly lease: number;
};
type Lease = {
  readonly ttlMs: number;
  /** Not before then: as far as anybody was told. */
  readonly mayEndAtMs: number;
  /** So many answers to those who asked for it have found it alive. */
  readonly sightings: number;
};

/** Keys and leases between two things that happen. */
export type StoreState = {
  /** So many sets of changes there have been. */
  readonly revision: number;
  readonly keys: ReadonlyMap<string, Key>;
  /** Those that are alive. */
  readonly leases: ReadonlyMap<number, Lease>;
  /** The number that was given to a lease last. */
  readonly lastLease: number;
  /** The lease that has ended just now, at the newest revision: others may end with it. */
  readonly ended: number | undefined;
  /** So many answers have named this revision as the newest one, and did not make it. */
  readonly looks: number;
  /** All but the times and the looks, which follow from what has happened. */
  readonly text: string;
};

type Content = Omit<StoreState, 'text'>;

const byName = ([a]: readonly [string, unknown], [b]: readonly [string, unknown]): number =>
  a < b ? -1 : 1;

export function stateOf(content: Content): StoreState {
  const keys = [...content.keys]
    .sort(byName)
    .map(([key, { value, revision, lease }]) => `${key}=${value}@${revision}~${lease}`);
  const leases = [...content.leases.keys()].sort((a, b) => a - b);
  const { revision, lastLease, ended = '' } = content;
  const text = `revision ${revision} [${keys.join(' ')}] leases [${leases}] ${lastLease} ${ended}`;
  return { ...content, text };
}

export const emptyStore: StoreState = stateOf({
  revision: 0,
  keys: new Map(),
  leases: new Map(),
  lastLease: 0,
  ended: undefined,
  looks: 0,
});

export function keysIn(
  state: Pick<StoreState, 'keys'>,
  { start, end }: StoreRange,
): [string, Key][] {
  return [...state.keys].filter(([key]) => key >= start && (end === '' || key < end)).sort(byName);
}

/** Whether the range has these rows, and no others. */
export function hasRows(state: StoreState, bounds: StoreRange, rows: readonly StoreRow[]): boolean {
  const found = keysIn(state, bounds);
  const isSame = (row: StoreRow, [key, { value, revision, lease }]: [string, Key]): boolean =>
    row.key === key &&
    row.value === value &&
    row.revision === revision &&
    (row.lease === undefined || lease < 0 || row.lease === lease);
  return (
    found.length === rows.length &&
    rows.every((row, place) => {
      const there = found[place];
      return there !== undefined && isSame(row, there);
    })
  );
}

export const hasCount = (state: StoreState, bounds: StoreRange, count: number): boolean =>
  keysIn(state, bounds).length === count;

/** Somebody was told that its revision is the newest one. */
export const asNamed = (state: StoreState): StoreState => ({
  ...asSeen(state),
  looks: state.looks + 1,
});

/** As it was, but somebody has looked: what ends from now on, ends later. */
export const asSeen = (state: StoreState): StoreState =>
  state.ended === undefined ? state : stateOf({ ...state, ended: undefined });

/** A change that is being made: nobody sees it before it is whole. */
export class StoreDraft {
  readonly keys: Map<string, Key>;
  readonly leases: Map<number, Lease>;
  readonly #before: StoreState;
  readonly #revision: number;
  #ownCount = 0;
  #hasChanged = false;
  #hasNewRevision = false;

  constructor(before: StoreState) {
    this.keys = new Map(before.keys);
    this.leases = new Map(before.leases);
    this.#before = before;
    this.#revision = before.revision + 1;
  }

  put(key: string, value: string, lease: number): void {
    const own = this.keys.get(key)?.lease ?? 0;
    if (own < 0 && own !== lease) this.leases.delete(own);
    this.keys.set(key, { value, revision: this.#revision, lease });
    this.#hasNewRevision = true;
  }

  /** The key has a lease of its own from now on, of which nobody knows the number. */
  putAlone(key: string, value: string, lease: Lease): void {
    this.#ownCount += 1;
    const own = -1000 * this.#revision - this.#ownCount;
    this.put(key, value, own);
    this.leases.set(own, lease);
  }

  delete(bounds: StoreRange): number {
    const found = keysIn(this, bounds);
    for (const [key, { lease }] of found) {
      if (lease < 0) this.leases.delete(lease);
      this.keys.delete(key);
    }
    this.#hasNewRevision ||= found.length > 0;
    return found.length;
  }

  /** It ends, and with it all that hangs on it. */
  end(lease: number): number {
    if (!this.leases.delete(lease)) return 0;
    this.#hasChanged = true;
    for (const [key, one] of this.keys) {
      if (one.lease !== lease) continue;
      this.keys.delete(key);
      this.#hasNewRevision = true;
    }
    return 1;
  }

  done(): StoreState {
    if (!this.#hasNewRevision && !this.#hasChanged) return asSeen(this.#before);
    const { keys, leases } = this;
    const newest = this.#hasNewRevision ? { revision: this.#revision, looks: 0 } : {};
    return stateOf({ ...this.#before, keys, leases, ...newest, ended: undefined });
  }
}
