import { system, type Timer } from './system.ts';

/** What can cancel a piece of work. Both kinds have `aborted` and `reason`. */
export type AbortSource = AbortSignal | AbortScope;

const listenersBySignal = new WeakMap<AbortSignal, Set<() => void>>();

/**
 * Calls `listener` when `source` aborts, or at once if it has. Returns a function that unsubscribes.
 * All listeners of a signal share one event listener, because Node.js warns about more than ten.
 */
export function onAbort(source: AbortSource, listener: () => void): () => void {
  if (source.aborted) listener();
  const listeners =
    source instanceof AbortScope
      ? source.listeners
      : (listenersBySignal.get(source) ?? createListeners(source));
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

/**
 * An AbortController that also aborts with any of its parents. Abort or detach it after use. Unlike
 * `AbortSignal.any`, it creates its signal on demand, because Node.js is slow at that.
 */
export class AbortScope {
  /** Use `onAbort` to add one. */
  readonly listeners = new Set<() => void>();
  #controller: AbortController | undefined;
  readonly #unsubscribes: (() => void)[] = [];

  constructor(...parents: readonly (AbortSource | undefined)[]) {
    for (const parent of parents) {
      if (parent === undefined || this.aborted) continue;
      if (parent.aborted) this.abort(parent.reason);
      else this.#unsubscribes.push(onAbort(parent, () => this.abort(parent.reason)));
    }
  }

  get aborted(): boolean {
    return this.#controller?.signal.aborted === true;
  }

  get reason(): unknown {
    return this.#controller?.signal.reason;
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    return this.#controller.signal;
  }

  abort(reason?: unknown): void {
    if (this.aborted) return;
    this.detach();
    this.#controller ??= new AbortController();
    this.#controller.abort(reason);
    for (const listener of [...this.listeners]) listener();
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
