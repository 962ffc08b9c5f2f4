import { setImmediate as nextTurn } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import type { ClusterClient } from '../../../src/client/cluster-client.ts';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { getBufferBudget } from '../../../src/common/memory/process-budget.ts';
import { createApp } from '../../../src/gateway/app.ts';
import { createOwner } from '../../common/memory/test-budget.ts';
import { until } from '../../fixtures/until.ts';
import { InMemoryGateway } from '../in-memory-gateway.ts';

const value = JSON.stringify('x'.repeat(300_000));

/** Creates a gateway with one large key, whose buffer budget another client has used up. */
async function createFullGateway(t: ExecutionContext) {
  const counts = { queries: 0 };
  const gateway = new InMemoryGateway(context => {
    const query: ClusterClient['query'] = (...parameters) => {
      counts.queries += 1;
      return context.client.query(...parameters);
    };
    return createApp({ ...context, client: { ...context.client, query } as ClusterClient });
  });
  await gateway.request({ method: 'PUT', path: '/v1/kv/large', body: value });
  const budget = getBufferBudget();
  const blocker = budget.open(createOwner(), 'response');
  blocker.add(budget.maxBytes);
  t.teardown(() => blocker.close());
  return { gateway, counts, blocker };
}

for (const path of ['/v1/kv/large', '/v1/kv?prefix=large']) {
  test.serial(
    `GET ${path} waits for memory and runs again, and an identical read waits before it runs`,
    async t => {
      const { gateway, counts, blocker } = await createFullGateway(t);
      const read = () =>
        gateway.request({ method: 'GET', path, headers: { 'x-deadline-ms': '60000' } });
      const first = read();
      await until('the first read has run', () => counts.queries === 1);
      const second = read();
      t.is((await gateway.get('/v1/kv?prefix=large&keys_only=true')).status, 200);
      t.is(counts.queries, 2, 'only the small read has run meanwhile');
      blocker.close();
      for (const { status, text, headers } of await Promise.all([first, second])) {
        t.deepEqual([status, Number(headers.get('content-length'))], [200, text.length]);
        t.true(text.length > 300_000 && headers.has('x-request-id'));
      }
      t.is(counts.queries, 4);
    },
  );

  test.serial(
    `GET ${path} gets 429 with Retry-After if there is no memory before its deadline`,
    async t => {
      const { gateway } = await createFullGateway(t);
      const { status, body, headers } = await gateway.request({
        method: 'GET',
        path,
        headers: { 'x-deadline-ms': '300' },
      });
      t.deepEqual([status, body['code'], headers.get('retry-after')], [429, 'overloaded', '1']);
      t.false(headers.has('x-raft-revision'), 'no header of the dropped response remains');
    },
  );
}

test.serial(
  'POST /v1/bullmq/read reads four pages at a time, and none after a failure',
  async t => {
    const counts = { started: 0, running: 0, runningMax: 0, failsFrom: Number.POSITIVE_INFINITY };
    const gateway = new InMemoryGateway(context => {
      const query = async (_: string, { skip }: { skip: number }) => {
        counts.started += 1;
        counts.running += 1;
        counts.runningMax = Math.max(counts.runningMax, counts.running);
        await nextTurn();
        counts.running -= 1;
        if (counts.started >= counts.failsFrom) throw new ClusterError('overloaded', 'no turn');
        return { answer: { items: [`é${skip}`] } };
      };
      return createApp({ ...context, client: { ...context.client, query } as never });
    });
    const page = { query: 'bullmq.children', queue: 'q', id: 'a', status: 'unprocessed', limit: 9 };
    const queries = Array.from({ length: 32 }, (_, skip) => ({ ...page, skip }));
    const read = () => gateway.post('/v1/bullmq/read', JSON.stringify({ queries }));

    const { body, headers } = await read();
    t.deepEqual(body, { outcomes: queries.map(({ skip }) => ({ items: [`é${skip}`] })) });
    t.deepEqual(
      [headers.get('content-type'), counts.runningMax],
      ['application/json; charset=utf-8', 4],
    );

    Object.assign(counts, { started: 0, failsFrom: 0 });
    t.is((await read()).status, 429);
    await until('the started pages to end', () => counts.running === 0);
    t.true(counts.started <= 8, `${counts.started}`);
  },
);
