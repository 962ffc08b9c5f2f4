/*
 * Tells whether a handler still waits for a promise. `Promise.all` and a race that is over look the same
 * to the promises in them. V8's asynchronous stack trace differs: it follows `await`, `then` and the
 * combinators for as long as their promises are pending.
 */

const framesMax = 200;

/** Awaits the result of a handler. Its frame ends the asynchronous stack traces of that handler. */
export async function awaitJobHandler<Result>(result: Result): Promise<Awaited<Result>> {
  return await result;
}
// A minifier would leave a name so short that every trace contains it.
Object.defineProperty(awaitJobHandler, 'name', { value: 'awaitJobHandler' });

/**
 * Within a callback of `then`: whether the handler's result waits for that callback. False if the trace
 * cannot show it, as for a promise on the way that has two listeners.
 */
export function isAwaitedByHandler(): boolean {
  const { stackTraceLimit } = Error;
  // An assignment would throw under `--frozen-intrinsics`.
  Reflect.set(Error, 'stackTraceLimit', framesMax);
  const { stack } = new Error('trace');
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
  return String(stack).includes(awaitJobHandler.name);
}
