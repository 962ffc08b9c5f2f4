import type { PersistentMap } from '../../common/collections/persistent-map.ts';
import { type KeyIterator, keysFrom } from './list-keys.ts';
import { type Storable, type StoreChild, storable } from './store-value.ts';
import {
  indexEnd,
  isContainer,
  isIndex,
  listProperties,
  type Property,
  type StoredArray,
  type StoredObject,
  type StoredValue,
  updateArray,
  updateObject,
} from './stored-value.ts';

/*
 * Presents a stored value to user code as ordinary mutable data. Changes are collected in proxies
 * and never touch the stored value, so a failed command needs no undo. Immer has the same
 * interface, but copies every changed object, which takes O(n) for a table of n entries.
 */

/** Returns a mutable view of a stored value. `storeValue` turns it into the changed value. */
export function createDraft(value: unknown): unknown {
  if (!isContainer(value)) return value;
  if (value.properties !== undefined) return new Proxy(objectTarget, new ObjectDraft(value));
  const draft = new ArrayDraft(value);
  return new Proxy(draft.items, draft);
}

/** Whether user code listed the properties of an object draft, as spread syntax does. */
export function wasEnumerated(draft: unknown): boolean {
  const handler = (draft as { readonly [storable]?: Storable })[storable];
  return handler instanceof ObjectDraft && handler.wasEnumerated;
}

let listingObserver: ((object: StoredObject) => void) | undefined;

/** Calls `observe` each time that user code in `run` is about to list all keys of an object. */
export function observeListings<Result>(
  run: () => Result,
  observe: (object: StoredObject) => void,
): Result {
  listingObserver = observe;
  try {
    return run();
  } finally {
    listingObserver = undefined;
  }
}

/** Node.js prints the target of a proxy, so the target must supply the content for debugging. */
const objectTarget: object = Object.assign(Object.create(null), {
  [Symbol.for('nodejs.util.inspect.custom')](): unknown {
    return { ...this };
  },
});

type Slot = { readonly order: number; readonly value: unknown };

/** An object without a prototype, so that keys such as `constructor` and `__proto__` are safe. */
class ObjectDraft implements ProxyHandler<object>, Storable {
  wasEnumerated = false;
  readonly #base: StoredObject;
  /** Assigned properties and child drafts. Undefined marks a deleted property. */
  readonly #slots = new Map<string, Slot | undefined>();
  #nextOrder: number;
  /** The sorted keys as of the last page, and the keys that were assigned or deleted since. */
  #index: { keys: PersistentMap<object>; readonly changed: Set<string> } | undefined;

  constructor(base: StoredObject) {
    this.#base = base;
    this.#nextOrder = base.nextOrder;
  }

  #find(key: string | symbol): Slot | undefined {
    if (typeof key === 'symbol') return undefined;
    return this.#slots.has(key) ? this.#slots.get(key) : this.#base.properties.get(key);
  }

  get(_: object, key: string | symbol): unknown {
    if (key === storable) return this;
    if (key === keysFrom) return (start => this.#iterateKeys(start)) satisfies KeyIterator;
    const slot = this.#find(key);
    if (slot === undefined || !isContainer(slot.value)) return slot?.value;
    const value = createDraft(slot.value);
    this.#slots.set(key as string, { order: slot.order, value });
    return value;
  }

  set(_: object, key: string | symbol, value: unknown): boolean {
    if (typeof key === 'symbol') throw new TypeError('the state cannot have symbol keys');
    this.#slots.set(key, { order: this.#find(key)?.order ?? this.#nextOrder++, value });
    this.#index?.changed.add(key);
    return true;
  }

  deleteProperty(_: object, key: string | symbol): boolean {
    if (typeof key === 'symbol') return true;
    this.#slots.set(key, undefined);
    this.#index?.changed.add(key);
    return true;
  }

  /** Each change enters the index once, so a page does not cost more after many changes. */
  *#iterateKeys(start: string): Generator<string> {
    this.#index ??= { keys: this.#base.properties, changed: new Set(this.#slots.keys()) };
    const index = this.#index;
    for (const key of index.changed) {
      const slot = this.#slots.get(key);
      if (slot === undefined) index.keys = index.keys.without(key);
      else if (!index.keys.has(key)) index.keys = index.keys.with(key, slot);
    }
    index.changed.clear();
    for (const [key] of index.keys.entries(start)) yield key;
  }

  has(_: object, key: string | symbol): boolean {
    return this.#find(key) !== undefined;
  }

  ownKeys(): string[] {
    this.wasEnumerated = true;
    listingObserver?.(this.#base);
    const keys: { readonly key: string; readonly order: number }[] = listProperties(
      this.#base,
    ).filter(({ key }) => !this.#slots.has(key));
    for (const [key, slot] of this.#slots) if (slot) keys.push({ key, order: slot.order });
    // JavaScript lists array indexes in ascending order, then the other keys as they were added.
    const ranked = keys.map(({ key, order }) => ({
      key,
      rank: isIndex(key) ? Number(key) - indexEnd : order,
    }));
    return ranked.sort((a, b) => a.rank - b.rank).map(({ key }) => key);
  }

  getOwnPropertyDescriptor(target: object, key: string | symbol): PropertyDescriptor | undefined {
    if (!this.has(target, key)) return undefined;
    // An accessor spares `Object.keys` from creating a draft of every child.
    return { get: () => this.get(target, key), enumerable: true, configurable: true };
  }

  defineProperty(): boolean {
    throw new TypeError('the state does not support defineProperty; assign the property');
  }

  setPrototypeOf(): boolean {
    throw new TypeError('the state cannot have a prototype');
  }

  preventExtensions(): boolean {
    throw new TypeError('the state cannot be frozen or sealed');
  }

  store(storeChild: StoreChild): StoredValue {
    const changes: [string, Property | undefined][] = [];
    for (const [key, slot] of this.#slots) {
      const before = this.#base.properties.get(key);
      const after =
        slot?.value === undefined
          ? undefined
          : { key, order: slot.order, value: storeChild(key, slot.value) };
      if (after?.value !== before?.value || after?.order !== before?.order) {
        changes.push([key, after]);
      }
    }
    return changes.length === 0 ? this.#base : updateObject(this.#base, changes, this.#nextOrder);
  }
}

/** A gap must be filled before the command ends. Copying a huge one would stall the server. */
const gapMaxLength = 65_536;

/** A copy of an array, whose stored elements become drafts when they are read. */
class ArrayDraft implements ProxyHandler<unknown[]>, Storable {
  readonly items: unknown[];
  readonly #base: StoredArray;

  constructor(base: StoredArray) {
    this.#base = base;
    this.items = base.items.slice();
  }

  get(items: unknown[], key: string | symbol): unknown {
    if (key === storable) return this;
    // Through the proxy, these methods would create a draft of every element that they move.
    if (key === 'shift') return () => createDraft(items.shift());
    if (key === 'unshift') return (...added: unknown[]) => items.unshift(...added);
    if (key === 'splice') {
      return (...range: [number, number]) => items.splice(...range).map(createDraft);
    }
    const item: unknown = Reflect.get(items, key);
    if (!isContainer(item)) return item;
    const draft = createDraft(item);
    Reflect.set(items, key, draft);
    return draft;
  }

  set(items: unknown[], key: string | symbol, value: unknown): boolean {
    if (key !== 'length' && (typeof key !== 'string' || !isIndex(key))) {
      throw new TypeError(`an array in the state cannot have the property "${String(key)}"`);
    }
    const position = Number(key === 'length' ? value : key);
    if (position <= items.length + gapMaxLength) return Reflect.set(items, key, value);
    throw new RangeError(`position ${position} is beyond the end of an array of ${items.length}`);
  }

  getOwnPropertyDescriptor(items: unknown[], key: string | symbol): PropertyDescriptor | undefined {
    // Replace a stored element first, so that the descriptor does not expose it.
    this.get(items, key);
    return Reflect.getOwnPropertyDescriptor(items, key);
  }

  store(storeChild: StoreChild): StoredValue {
    const before = this.#base.items;
    const after = this.items.slice();
    let isChanged = after.length !== before.length;
    for (let index = 0; index < after.length; index += 1) {
      const item = after[index];
      // Zero is converted again, because `===` cannot tell it from -0.
      if (item === before[index] && item !== undefined && item !== 0) continue;
      if (!isContainer(item)) after[index] = storeChild(index, item);
      isChanged ||= after[index] !== before[index];
    }
    return isChanged ? updateArray(this.#base, after as StoredValue[]) : this.#base;
  }
}
