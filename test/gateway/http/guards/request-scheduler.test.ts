import { createServer } from 'node:http';
import test from 'ava';
import { createApp } from '../../../../src/gateway/app.ts';
import { ConcurrencyLimiter } from '../../../../src/gateway/http/guards/concurrency-limiter.ts';
import { backlogMin } from '../../../../src/gateway/http/guards/request-queue.ts';
import { scheduleRequests } from '../../../../src/gateway/http/guards/request-scheduler.ts';
import { injectRequest } from '../../../fixtures/inject-request.ts';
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
