import { cachedDataVersionTag, setFlagsFromString } from 'node:v8';
import { setHeapGrowth } from '../../common/memory/heap-headroom.ts';

/*
 * V8 rejects bytecode that was cached under other flags. That includes the bytecode of Node's
 * built-in modules, which was cached under the default flags.
 */

const pretenuring = {
  default: '--allocation-site-pretenuring',
  changed: '--no-allocation-site-pretenuring',
};

/** Resets the flag from `nodeFlags`. V8 has already sized the heap, and does not read it again. */
export function resetHeapFlag(): void {
  setFlagsFromString('--initial-old-space-size=0');
}

/**
 * Disables V8's pretenuring. The B+ tree nodes loaded from a snapshot are all long-lived, so V8
 * would allocate later nodes directly in old space, including the short-lived copies that every
 * write makes.
 */
export function disablePretenuring(): void {
  setFlagsFromString(pretenuring.changed);
}

/** Suspends the effect of `disablePretenuring` while `run` loads or caches bytecode. */
export function withDefaultFlags<Result>(run: () => Result): Result {
  // The next full collection sets it again.
  setHeapGrowth(0);
  // The loader and the bundle each contain this module, so a variable cannot record the flag.
  const tag = cachedDataVersionTag();
  setFlagsFromString(pretenuring.default);
  const wasChanged = cachedDataVersionTag() !== tag;
  try {
    return run();
  } finally {
    if (wasChanged) disablePretenuring();
  }
}
