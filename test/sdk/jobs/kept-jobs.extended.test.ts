import test from 'ava';
import { until } from '../../fixtures/until.ts';
import { testBothBackends } from './queue-fixture.ts';

const testBackends = testBothBackends(test);

testBackends('a dead job holds its group until it is retried or removed', async (t, fixture) => {
  const { queue } = fixture;
  await queue.configure({ groupOrdered: true, defaults: { maxAttempts: 1 } });
  const packed = await queue.add('packed', null);
  const skipped = await queue.add('skipped', null);
  const sent = await queue.add('sent', null);
  const runs: string[] = [];
  fixture.work(({ type }) => {
    if (runs.push(type) === 1 || type === 'skipped') throw new Error('down');
  });
  await queue.finished(packed.id);
  await queue.retry(packed.id);
  await queue.finished(skipped.id);
  t.like(await queue.counts(), { done: 1, dead: 1, ready: 1 });
  await queue.remove(skipped.id);
  await queue.finished(sent.id);
  t.deepEqual(runs, ['packed', 'packed', 'skipped', 'sent']);
});

testBackends(
  'a cancelled job keeps its prerequisite, and needs it for a retry',
  async (t, fixture) => {
    const { queue } = fixture;
    const price = await queue.add('price', null);
    const total = await queue.add('total', null, { after: [price.id] });
    await queue.cancel(total.id);
    fixture.work(() => 42);
    await queue.finished(price.id);
    t.deepEqual(await queue.clean({ state: 'done' }), []);
    await queue.remove(price.id);
    await t.throwsAsync(queue.retry(total.id), { code: 'wrongState', message: /prerequisites/ });
    t.is(await queue.retryAll({ state: 'cancelled' }), 0);
  },
);

testBackends('a job is a duplicate after retention has removed it', async (t, fixture) => {
  const { queue } = fixture;
  const id = `bill-${queue.name}`;
  await queue.configure({ keepMs: 1 });
  await queue.add('charge', 1, { id });
  fixture.work(() => undefined);
  await until('the job to be removed', async () => (await queue.get(id)) === undefined);
  t.like(await queue.add('charge', 1, { id }), { id, state: 'done', duplicate: true });
  await t.throwsAsync(queue.add('charge', 2, { id }), {
    code: 'idConflict',
    message: /retention has removed that job, but its ID stays taken for up to 24 h more/,
  });
});

testBackends(
  'configure merges the fields of a setting, and null resets one',
  async (t, { queue }) => {
    await queue.configure({ keep: { dead: 500_000, expired: 1 }, defaults: { maxAttempts: 7 } });
    await queue.configure({ keep: { done: 5, expired: null }, defaults: { priority: 9 } });
    t.like(await queue.describe(), {
      keep: { done: 5, dead: 500_000, expired: null },
      defaults: { priority: 9, max_attempts: 7 },
    });
  },
);
