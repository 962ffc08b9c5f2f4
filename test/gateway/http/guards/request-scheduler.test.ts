import { createServer } from 'node:http';
import test from 'ava';
import { createApp } from '../../../../src/gateway/app.ts';
import { ConcurrencyLimiter } from '../../../../src/gateway/http/guards/concurrency-limiter.ts';
import { backlogMin } from '../../../../src/gateway/http/guards/request-queue.ts';
import {
  queuesMax,
  scheduleRequests,
} from '../../../../src/gateway/http/guards/request-scheduler.ts';
import { injectRequest } from '../../../fixtures/inject-request.ts';
import { until } from '../../../fixtures/until.ts';
import { InMemoryGateway } from '../../in-memory-gateway.ts';

test('late writes in a long queue get 429, are counted and have no effect, while writes with a longer deadline succeed', async t => {
  const limiter = new ConcurrencyLimiter({ writesMax: 1000, bytesMax: 1e6, hasLeader: () => true });
  const gateway = new InMemoryGateway(context => createApp({ ...context, limiter }));
  const listener = scheduleRequests(createServer(), gateway.listener);
  const put = (key: string, deadlineMs: number) =>
    injectRequest(listener, {
      method: 'PUT',
      path: `/v1/kv/${key}`,
      headers: { 'x-deadline-ms': String(deadlineMs) },
      body: 'x',
    });
  const late = [put('late', 1), put('late', 1)];
  const patient = Array.from({ length: backlogMin }, () => put('patient', 60_000));
  // Block the event loop, so that the short deadlines pass before any request starts.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2);
  for (const { status, body, headers } of await Promise.all(late)) {
    t.like({ status, ...body }, { status: 429, code: 'overloaded', outcome: 'rejected' });
    t.is(headers.get('retry-after'), '1');
  }
  t.true((await Promise.all(patient)).every(({ status }) => status < 300));
  t.is(limiter.refusedCount, late.length);
  t.like(await gateway.get('/v1/kv/late'), { status: 404 });
});

/** Sends the requests at once, and returns how many start before the last of them. */
async function countStartsBeforeLast(
  requests: readonly (readonly [url: string, socket: object])[],
) {
  const started: object[] = [];
  const listener = scheduleRequests(createServer(), request => void started.push(request));
  const send = ([url, socket]: readonly [string, object]) => {
    const request = { method: 'GET', url, headers: {}, socket };
    listener(request as never, {} as never);
    return request;
  };
  send(['/livez', usedSocket]);
  await until('the first request', () => started.pop());
  const sent = requests.map(send);
  await until('all requests', () => started.length === sent.length);
  return started.indexOf(sent.at(-1) as object);
}
const usedSocket = {};
const burst = (getUrl: (index: number) => string) =>
  Array.from({ length: 300 }, (_, index) => [getUrl(index), {}] as const);

test('a request passes a burst of another kind, and one of its own kind on new connections', async t => {
  const watches = burst(index => `/v1/watch?after=${index}`);
  t.is(await countStartsBeforeLast([...watches, ['/v1/kv/a', {}]]), 1);
  const reads = burst(index => `/v1/kv/${index}`);
  t.is(await countStartsBeforeLast([...reads, ['/v1/kv/a', usedSocket]]), 1);
  t.is(await countStartsBeforeLast([...reads, ['/v1/kv/a', {}]]), 300);
});

test('requests for many different paths get a limited number of lines', async t => {
  const requests = [
    ['/v1/kv/a', {}] as const,
    ...burst(index => `/${index}`),
    ['/v1/kv/b', {}] as const,
  ];
  t.is(await countStartsBeforeLast(requests), queuesMax + 1);
});
