import test from 'ava';
import { HeadroomPolicy } from '../../../src/common/memory/heap-headroom.ts';
import { mebibyte } from '../../../src/common/types.ts';

/** Returns the growth after each full collection, given the MiB of garbage that each one finds. */
function collect(
  garbage: readonly number[],
  { liveMiB = 64, limitMiB = 4096, intervalMs = 500 } = {},
): number[] {
  const policy = new HeadroomPolicy(limitMiB * mebibyte);
  return garbage.map((garbageMiB, index) => {
    policy.onScavenge((liveMiB + garbageMiB) * mebibyte);
    return policy.onFullCollection(liveMiB * mebibyte, index * intervalMs);
  });
}

test('the heap gets headroom after repeated collections without garbage, until objects cause one', t => {
  t.deepEqual(collect([1, 1, 1, 1, 12, 40, 1]), [0, 0, 0, 100, 100, 0, 0]);
});

test('V8 keeps the choice if collections are rare or find garbage, or if the heap is large', t => {
  t.is(collect([1, 1, 1, 1], { intervalMs: 60_000 }).at(-1), 0);
  t.is(collect([20, 20, 20, 20]).at(-1), 0);
  t.is(collect([1, 1, 1, 1], { liveMiB: 1000 }).at(-1), 0);
});

test('a small heap limit reduces the headroom', t => {
  t.is(collect([1, 1, 1, 1], { limitMiB: 128 }).at(-1), 25);
});
