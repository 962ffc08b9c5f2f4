import { AsyncLocalStorage, executionAsyncResource } from 'node:async_hooks';
import { onAbort } from '../../../common/platform/abort.ts';

const currentCall = new AsyncLocalStorage<object>();

/**
 * Calls a consumer's handler, and returns whether its return means that it has finished its batch.
 *
 * A handler that returns after `signal` has aborted may have left its loop, because of that signal or
 * of anything else that announces the stop. The exception is a handler that aborts `stopSignal`
 * itself and checks neither signal afterwards: that is how a program stops after its last batch.
 */
export async function runToCompletion(
  handler: () => unknown,
  signal: AbortSignal,
  stopSignal: AbortSignal | undefined,
): Promise<boolean> {
  const call = {};
  const isInHandler = (): boolean => currentCall.getStore() === call;
  let isInterrupted = false;
  const interrupt = (): void => {
    isInterrupted = true;
  };
  const cleanUps = [];
  const onStop = (): void => {
    // A handler whose promise has already settled was not interrupted, and its caller resumes first.
    if (!stopSignal?.aborted || !isInHandler() || isInCallback()) queueMicrotask(interrupt);
    else
      for (const watched of [signal, stopSignal])
        cleanUps.push(onCheck(watched, () => isInHandler() && interrupt()));
  };
  cleanUps.push(onAbort(signal, onStop));
  try {
    await currentCall.run(call, handler);
    return !isInterrupted;
  } finally {
    for (const cleanUp of cleanUps) cleanUp();
  }
}

/** A timer or a socket that a handler has created inherits its context, but runs beside it. */
const isInCallback = (): boolean => 'hasRef' in executionAsyncResource();

/** Calls `listener` whenever code asks whether the signal has aborted. Returns a function that ends this. */
function onCheck(signal: AbortSignal, listener: () => void): () => void {
  const names = ['aborted', 'throwIfAborted'] as const;
  for (const name of names) {
    const value = signal[name];
    const get = (): unknown => {
      listener();
      return value;
    };
    Reflect.defineProperty(signal, name, { get, configurable: true });
  }
  return () => {
    for (const name of names) Reflect.deleteProperty(signal, name);
  };
}
