import { PersistentMap } from '../../src/common/collections/persistent-map.ts';
import { PersistentQueue } from '../../src/common/collections/persistent-queue.ts';
import { RadixMap } from '../../src/common/collections/radix-map.ts';

type Method = (this: unknown, ...parameters: unknown[]) => unknown;

/** The collections that hold replicated state, and the iterators of native maps and sets. */
const prototypes: readonly object[] = [
  PersistentMap.prototype,
  PersistentQueue.prototype,
  RadixMap.prototype,
  Object.getPrototypeOf(new Map().keys()),
  Object.getPrototypeOf(new Set().keys()),
];
const generatorPrototype = Object.getPrototypeOf(function* () {}).prototype;

/**
 * Counts how often `run` accesses the collections: each call, and each item that a call takes,
 * returns, yields or visits. It does not see loops over plain arrays. `run` can read the count so far.
 */
export function countAccesses(run: (getCount: () => number) => void): number {
  let count = 0;
  function* countYields(items: Iterable<unknown>): Generator<unknown> {
    for (const item of items) {
      count += 1;
      yield item;
    }
  }
  const countItems = (value: unknown): unknown => {
    if (Array.isArray(value)) count += value.length;
    if (Object.prototype.isPrototypeOf.call(generatorPrototype, value as object))
      return countYields(value as Iterable<unknown>);
    return typeof value === 'function' ? wrap(value as Method) : value;
  };
  const wrap = (method: Method): Method =>
    function (...parameters) {
      count += 1;
      // The first parameter is a key, a list of keys or a callback. Others are stored as they are.
      return countItems(method.call(this, countItems(parameters[0]), ...parameters.slice(1)));
    };

  const methods = prototypes.flatMap(prototype =>
    Object.entries(Object.getOwnPropertyDescriptors(prototype))
      .filter(([name, { value }]) => name !== 'constructor' && typeof value === 'function')
      .map(([name, { value }]) => ({ prototype, name, method: value as Method })),
  );
  for (const { prototype, name, method } of methods) Reflect.set(prototype, name, wrap(method));
  try {
    run(() => count);
    return count;
  } finally {
    for (const { prototype, name, method } of methods) Reflect.set(prototype, name, method);
  }
}
