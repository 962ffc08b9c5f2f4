import { setImmediate as nextTurn } from 'node:timers/promises';
import test from 'ava';
import { until } from '../../fixtures/until.ts';
import { describeActiveTrace, inTrace, registerOpenTelemetry } from './open-telemetry.ts';
import { testBothBackends } from './queue-fixture.ts';

registerOpenTelemetry();
const testBackends = testBothBackends(test);

testBackends('a handler runs in the trace that added its job', async (t, fixture) => {
  const { queue } = fixture;
  const traces: Record<string, string> = {};
  fixture.work(async ({ type }, { complete }) => {
    await nextTurn();
    traces[type] = describeActiveTrace();
    const jobs = [{ queue: queue.name, type: 'next', payload: 1 }];
    if (type === 'single') await complete(1, { success: [{ op: 'addJobs', jobs }] });
  });
  const { id } = await inTrace('1', () => queue.add('single', 1));
  await inTrace('2', () => queue.addBulk([{ type: 'bulk', data: 1 }]));
  await inTrace('3', () => fixture.createFlows().add({ queue: queue.name, type: 'flow' }));
  await inTrace('4', () => queue.add('large', 1), 'x'.repeat(2000));
  await queue.add('untraced', 1);
  await until('all jobs', () => Object.keys(traces).length === 6);
  t.deepEqual(traces, {
    single: '1 ada',
    next: '1 ada',
    bulk: '2 ada',
    flow: '3 ada',
    large: '4 undefined',
    untraced: 'undefined undefined',
  });
  const traceparent = `00-${'1'.repeat(32)}-${'1'.repeat(16)}-01`;
  t.deepEqual((await queue.get(id))?.trace, { traceparent, baggage: 'user=ada' });
  const trace = { traceparent: 'x'.repeat(1024) };
  await t.throwsAsync(queue.add('a', 1, { trace }), { message: /"trace".*at most 1024 bytes/ });
});
