import { once } from 'node:events';
import test from 'ava';
import { until } from '../../fixtures/until.ts';
import { testBothBackends } from './queue-fixture.ts';
import { add, getClient, soon, waitUntilSuspended } from './step-fixture.ts';

const testBackends = testBothBackends(test);

testBackends(
  'a lock is held through short waits, and a long wait fails the job and frees it',
  async (t, fixture) => {
    const [{ queue }, client] = [fixture, getClient(fixture)];
    const tokens: number[] = [];
    fixture.work(async (_, { step, sleep, receive }) => {
      await client.lock(queue.name, async ({ token }) => {
        tokens.push(token);
        await step('debit', ({ attempt }) => attempt > 1 || Promise.reject(new Error('503')), soon);
        await sleep('settle', 300);
      });
      const lock = await client.locks.acquire(queue.name);
      await receive('approval').finally(() => lock.release());
    });
    const { state, attempts } = await queue.finished(await add(queue));
    t.deepEqual([state, tokens.length], ['dead', 1]);
    t.regex(
      attempts[0]?.error ?? '',
      /holds the lock "queue-\d+" while it waits for receive\/approval/,
    );
    await until('the release', async () => (await client.locks.get(queue.name)) === undefined);
  },
);

testBackends(
  'a lock is released when its job is cancelled or its worker closes',
  async (t, fixture) => {
    const [{ queue }, client] = [fixture, getClient(fixture)];
    const worker = fixture.work((_, { sleep }) =>
      client.lock(queue.name, () => sleep('a', 55_000)),
    );
    for (const end of [
      (id: string) => queue.cancel(id),
      () => worker.close({ graceMs: 600_000 }),
    ]) {
      const id = await add(queue);
      await until('the sleep', async () => (await queue.get(id))?.step_count);
      await end(id);
      await until('the release', async () => (await client.locks.get(queue.name)) === undefined);
    }
    t.like(await queue.counts(), { cancelled: 1, ready: 1 });
  },
);

testBackends('a test can end a sleep of 30 days and time out a receive', async (t, fixture) => {
  const { queue } = fixture;
  fixture.work(async (_, { sleep, receive }) => {
    await sleep('trial', 30 * 86_400_000);
    return typeof (await receive('payment'));
  });
  const id = await add(queue);
  for (const step of ['trial', 'payment']) {
    await waitUntilSuspended(queue, id, step);
    t.like((await queue.list()).jobs, [{ waiting_for: [{ name: step }] }]);
    await t.throwsAsync(queue.promote(id, { step: 'typo' }), { code: 'wrongState' });
    await t.throwsAsync(fixture.createQueue().promote(id, { step }), { code: 'jobNotFound' });
    await queue.promote(id, { step });
  }
  t.is((await queue.finished(id)).result, 'undefined');
});

testBackends(
  'a retry warns of a step that stays failed, and runs it once it is named',
  async (t, fixture) => {
    const { queue } = fixture;
    const calls: string[] = [];
    const declined = Object.assign(new Error('no'), { name: 'Declined', status: 402 });
    fixture.work(async (_, { step }) => {
      const first = step('a', () => calls.push('a') > 1 || Promise.reject(declined), {
        maxAttempts: 1,
      });
      await first.catch(({ name, status }) => step('b', () => calls.push(`${name} ${status}`)));
      return await first;
    });
    const id = await add(queue);
    t.like(await queue.finished(id), { state: 'dead', kept_failures: ['a'] });
    const warnings: string[] = [];
    process.on(
      'warning',
      ({ message }) => message.includes(`job ${id} `) && warnings.push(message),
    );
    await queue.retry(id);
    t.is((await queue.finished(id)).state, 'dead');
    t.regex(warnings.join(), /stay failed.*{ from: "a" }/);
    await t.throwsAsync(queue.retry(id, { form: 'a' } as never), { message: /form/ });
    await queue.retry(id, { from: 'a' });
    t.is((await queue.finished(id)).result, true);
    t.deepEqual(calls, ['a', 'Declined 402', 'a']);
  },
);

testBackends(
  'the worker reports a message that a completed job has not received',
  async (t, fixture) => {
    const { queue } = fixture;
    const worker = fixture.work(async (job, { step, receive, complete }) => {
      await receive('cancel', { timeoutMs: 0 });
      await step('charge', () => queue.send(job.id, 'cancel'));
      await complete(null);
    });
    const [[error]] = await Promise.all([once(worker, 'error'), add(queue)]);
    t.regex(error.message, /did not receive 1 of its messages/);
  },
);

testBackends(
  'the steps of a function that the handler does not await are reported',
  async (t, fixture) => {
    const worker = fixture.work(async (_, { step, sleep }) => {
      await Promise.race([step('winner', () => 1), sleep('loser', 60_000)]);
      void (async () => await step('forgotten', () => 1))();
    });
    const errors: string[] = [];
    worker.removeAllListeners('error').on('error', ({ message }) => errors.push(message));
    await fixture.queue.finished(await add(fixture.queue));
    t.regex(errors.join(), /returned without awaiting step\/forgotten$/);
  },
);

testBackends('a leadership and a lease are held and freed like a lock', async (t, fixture) => {
  const [{ queue }, client] = [fixture, getClient(fixture)];
  const leases: number[] = [];
  fixture.work(async (_, { sleep, receive }) => {
    const leadership = await client.election(queue.name).campaign('me');
    await sleep('leading', 300);
    await leadership.resign();
    leases.push((await client.leases.grant({ ttlMs: 600_000 })).id);
    await sleep('leased', 300);
    await receive('approval');
  });
  const { state, attempts } = await queue.finished(await add(queue));
  t.deepEqual([state, leases.length], ['dead', 1]);
  t.regex(attempts[0]?.error ?? '', /holds a lease while it waits for receive\/approval/);
  await until(
    'the revocation',
    async () => (await client.leases.get(leases[0] ?? 0)) === undefined,
  );
});

testBackends("a handler's functions refuse a promise and surplus options", async (t, fixture) => {
  const promise = Promise.resolve({}) as never;
  const surplus = ['a', 1, {}, { fence: { name: 'lock', token: 1 } }];
  fixture
    .work(async (_, context) => {
      for (const run of Object.values(context).filter(value => typeof value === 'function'))
        await t.throwsAsync(async () => Reflect.apply(run, context, surplus), {
          message: /further/,
        });
      await t.throwsAsync(context.complete(1, promise), { message: /is a promise/ });
      await context.step('a', async ({ commit }) => {
        await t.throwsAsync(commit(1, promise), { message: /is a promise/ });
        await commit(1);
      });
      await context.complete(1);
    })
    .removeAllListeners('error')
    .on('error', () => undefined);
  t.like(await fixture.queue.finished(await add(fixture.queue)), { state: 'done' });
});
