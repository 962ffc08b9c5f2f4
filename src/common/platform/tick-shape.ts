import { executionAsyncResource } from 'node:async_hooks';

const retainedTicks: object[] = [];

/**
 * Keeps `process.nextTick` fast in a process that is sometimes idle.
 *
 * Node.js builds each tick object from computed keys. If none is alive during a full garbage
 * collection, V8 drops their hidden class, and after the next one it stops optimizing the literal
 * for good. A tick then costs three times as much, and an HTTP request needs several. Retaining one
 * tick object retains the class.
 */
export function retainTickShape(): void {
  process.nextTick(() => retainedTicks.push(executionAsyncResource()));
}
