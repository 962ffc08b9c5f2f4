import { setTimeout as wait } from 'node:timers/promises';
import { parentPort } from 'node:worker_threads';
import { postEvent, serveRequests } from '../../../src/common/platform/thread.ts';

export type SampleRequest = number | 'exit silently' | 'hang' | 'throw';

/** Replies to a number with itself, after that many milliseconds. */
serveRequests((request: SampleRequest) => {
  // Node.js posts such messages in watch mode.
  parentPort?.postMessage({ 'watch:import': [] });
  if (request === 'exit silently') process.exit(0);
  if (request === 'hang') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  if (typeof request !== 'number') throw new Error('a bug');
  postEvent(request);
  return wait(request, request);
});
