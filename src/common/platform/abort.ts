import { system, type Timer } from './system.ts';

/* AbortSignal helpers. `AbortSignal.any` is avoided: in Node.js 20, it leaks on long-lived signals. */

const listenersBySignal = new WeakMap<AbortSignal, Set<() => void>>();

/**
 * Calls `listener` when `signal` aborts, or at once if it has. Returns a function that unsubscribes.
 * All listeners share one event listener, because Node.js warns about more than ten.
 */
export function onAbort(signal: AbortSignal, listener: () => void): () => void {
  if (signal.aborted) listener();
  const listeners = listenersBySignal.get(signal) ?? createListeners(signal);
  listeners.add(listener);
  return () => listeners.delete(listener);
}

function createListeners(signal: AbortSignal): Set<() => void> {
  const listeners = new Set<() => void>();
  listenersBySignal.set(signal, listeners);
  signal.addEventListener('abort', () => {
    for (const listener of [...listeners]) listener();
  });
  return listeners;
}

/** An AbortController that also aborts with any of its parents. Abort or detach it after use. */
export class AbortScope {
  readonly #controller = new AbortController();
  readonly #unsubscribes: (() => void)[] = [];
  readonly signal: AbortSignal = this.#controller.signal;

  constructor(...parents: readonly (AbortSignal | undefined)[]) {
    for (const parent of parents) {
      if (parent === undefined || this.signal.aborted) continue;
      if (parent.aborted) this.abort(parent.reason);
      else this.#unsubscribes.push(onAbort(parent, () => this.abort(parent.reason)));
    }
  }

  abort(reason?: unknown): void {
    this.detach();
    this.#controller.abort(reason);
  }

  detach(): void {
    for (const unsubscribe of this.#unsubscribes.splice(0)) unsubscribe();
  }
}

/** Settles like `promise`, or rejects with the signal's reason. Does not cancel the work. */
export function unlessAborted<Value>(promise: Promise<Value>, signal: AbortSignal): Promise<Value> {
  return new Promise((resolve, reject) => {
    const unsubscribe = onAbort(signal, () => reject(signal.reason));
    promise.then(resolve, reject).then(unsubscribe, unsubscribe);
  });
}

/** Resolves after `delayMs`, or as soon as `signal` aborts. */
export async function sleep(delayMs: number, signal: AbortSignal): Promise<void> {
  let timer: Timer | undefined;
  let unsubscribe: (() => void) | undefined;
  await new Promise<void>(resolve => {
    timer = system.setTimeout(resolve, Math.max(0, delayMs));
    unsubscribe = onAbort(signal, resolve);
  });
  system.clearTimeout(timer);
  unsubscribe?.();
}
