import { cachedDataVersionTag, setFlagsFromString } from 'node:v8';

/*
 * V8 rejects bytecode that was cached under other flags. That includes the bytecode of Node's
 * built-in modules, which was cached under the default flags.
 */

const pretenuring = {
  default: '--allocation-site-pretenuring',
  changed: '--no-allocation-site-pretenuring',
};
const interruptBudget = { default: '--interrupt-budget=67584', changed: '--interrupt-budget=4096' };
/** The V8 of Node.js 20. Later ones lack the flag, and their own thresholds are not worth lowering. */
const hasInterruptBudget = process.versions.v8.startsWith('11.3.');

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

/**
 * Makes V8 optimize a function after fewer calls. The code that runs once per log entry otherwise
 * needs 10,000 writes to reach its speed. Call it after startup, whose code does not run again.
 */
export function optimizeEarlier(): void {
  if (hasInterruptBudget) setFlagsFromString(interruptBudget.changed);
}

/** Suspends the effects of the functions above while `run` loads or caches bytecode. */
export function withDefaultFlags<Result>(run: () => Result): Result {
  // The loader and the bundle each contain this module, so a variable cannot record the flags.
  const changedFlags = [pretenuring, ...(hasInterruptBudget ? [interruptBudget] : [])].filter(
    flag => {
      const tag = cachedDataVersionTag();
      setFlagsFromString(flag.default);
      return cachedDataVersionTag() !== tag;
    },
  );
  try {
    return run();
  } finally {
    for (const flag of changedFlags) setFlagsFromString(flag.changed);
  }
}
