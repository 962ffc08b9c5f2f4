import { setMaxListeners } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import { parentPort, workerData } from 'node:worker_threads';
import type { HttpRequest } from '../../requests/route-rows.ts';
import { loads, type NamedLoad } from '../../requests/table.ts';
import { prepare } from '../neighbour/careless-client.ts';
import type { Target } from '../neighbour/neighbour-cluster.ts';

/*
 * Sends 300 requests at once without the SDK: large reads, unread ones, writes and broken JSON. It
 * posts their outcomes. Its TLS handshakes would block the other clients in the main thread.
 */

const callCount = 300;
const deadlineMs = 1500;
const volleyMs = 8000;
const pauseMs = 20_000;

/** The routes of the request table, with inputs for the keys of the other workloads. */
const volleys: readonly (readonly [route: string, HttpRequest, readsResponses: boolean])[] = [
  ['GET /v1/kv', ['/v1/kv?prefix=keys/&limit=10000'], true],
  ['GET /v1/kv', ['/v1/kv?prefix=keys/&limit=10000'], false],
  ['GET /v1/watch', ['/v1/watch?prefix=keys/&prev=true'], false],
  ['PUT /v1/kv/*key', ['/v1/kv/careless', JSON.stringify('x'.repeat(2000))], true],
  ['POST /put_all', ['/put_all', `[${'{},'.repeat(20_000)}`], true],
];

for (;;) {
  for (const [route, input, readsResponses] of volleys) {
    await wait(pauseMs);
    const send = prepare(loads.find(({ title }) => title === `http ${route}`) as NamedLoad, input);
    // Neither `AbortSignal.timeout` nor an unread socket would keep this thread alive.
    const stopper = new AbortController();
    setTimeout(() => stopper.abort(), volleyMs);
    const { signal } = stopper;
    setMaxListeners(0, signal);
    const volley = {
      target: workerData as Target,
      count: callCount,
      readsResponses,
      deadlineMs,
      signal,
    };
    parentPort?.postMessage(await send({ ...volley, onData: () => undefined }));
  }
}
