import { once } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import test from 'ava';
import { PostponeError, UnrecoverableError } from '../../../src/sdk/jobs/index.ts';
import { until } from '../../fixtures/until.ts';
import { createGate, type QueueFixture, testBothBackends } from './queue-fixture.ts';
import { add, getClient, soon, waitUntilSuspended } from './step-fixture.ts';

const testBackends = testBothBackends(test);

testBackends(
  'a job resumes after a message and a sleep, which no catch or finally sees',
  async (t, fixture) => {
    const { queue } = fixture;
    const calls: string[] = [];
    const worker = fixture.work(async (_, { step, sleep, receive }) => {
      try {
        const receipt = await step('charge', () => ({
          number: calls.push('charge'),
          at: new Date(0),
        }));
        const approval = await receive('approval', { timeoutMs: 86_400_000 });
        await sleep('cool-off', 50);
        return [
          receipt,
          approval,
          typeof (await receive('never', { timeoutMs: 20 })),
          await receive('early'),
        ];
      } catch (error) {
        return calls.push(`catch ${error}`);
      } finally {
        calls.push('finally');
      }
    });
    const postponed = once(worker, 'postponed');
    const id = await add(queue, { maxAttempts: 1 });
    t.like(await waitUntilSuspended(queue, id, 'approval'), {
      attempt: 0,
      steps: [
        { name: 'charge', state: 'done' },
        { kind: 'receive', state: 'waiting' },
      ],
    });
    t.true((await postponed)[1] > 86_000_000);
    await queue.send(id, 'early', false);
    await queue.send(id, 'approval', { by: 'ada' });
    const receipt = { number: 1, at: '1970-01-01T00:00:00.000Z' };
    t.like(await queue.finished(id), {
      result: [receipt, { by: 'ada' }, 'undefined', false],
      attempt: 1,
      waiting_for: [],
    });
    t.deepEqual(calls, ['charge', 'finally']);
    await t.throwsAsync(queue.send(id, 'a', 1, {} as never), { message: /takes no options/ });
    await t.throwsAsync(queue.send(id, 'approval'), { code: 'wrongState' });
    await t.throwsAsync(fixture.createQueue().send(await add(queue), 'a'), { code: 'jobNotFound' });
  },
);

testBackends('no message is lost, whenever it arrives', async (t, fixture) => {
  const { queue } = fixture;
  fixture.work(
    async (_, { receive }) => [await receive('n'), await receive('n'), await receive('n')],
    { concurrency: 10 },
  );
  const results = await Promise.all(
    Array.from({ length: 60 }, async (_, index) => {
      const id = await add(queue);
      for (const number of [1, 2, 3])
        await wait(index % 20).then(() => queue.send(id, 'n', number));
      return String((await queue.finished(id)).result);
    }),
  );
  t.deepEqual(new Set(results), new Set(['1,2,3']));
});

testBackends('a rerun keeps the deadline of a wait', async (t, fixture) => {
  const { queue } = fixture;
  const worker = fixture.work((_, { sleep }) => sleep('day', 86_400_000));
  const id = await add(queue);
  const { waiting_for: before } = await waitUntilSuspended(queue, id, 'day');
  let runCount = 0;
  worker.on('active', () => {
    runCount += 1;
  });
  await queue.promote(id);
  await until('the rerun', () => runCount > 0);
  t.deepEqual((await waitUntilSuspended(queue, id, 'day')).waiting_for, before);
});

testBackends(
  'a step has its own retries and a stable key, and its last error is stored',
  async (t, fixture) => {
    const { queue } = fixture;
    const [keys, errors, attempts] = [new Set<string>(), new Set<string>(), [] as number[]];
    fixture.work(async (_, { step, sleep }) => {
      try {
        await step(
          'ship',
          ({ attempt, idempotencyKey }) => {
            keys.add(idempotencyKey);
            if (attempts.push(attempt) === 1) throw new PostponeError({ delayMs: 10 });
            throw Object.assign(new TypeError('no carrier'), { code: 'E_CARRIER' });
          },
          soon,
        );
      } catch (error) {
        errors.add(`${error} ${Object(error).code} ${Object(error).step} ${Object(error).cause}`);
        await sleep('pause', 20);
        await step('refund', ({ idempotencyKey }) => void keys.add(idempotencyKey));
        throw error;
      }
    });
    const job = await queue.finished(await add(queue));
    t.like(job, {
      state: 'dead',
      attempt: 1,
      steps: [{ state: 'failed', attempt: 3, error: 'no carrier' }],
    });
    t.deepEqual(
      [attempts, keys.size, [...errors]],
      [[1, 1, 2, 3], 2, ['TypeError: no carrier E_CARRIER ship undefined']],
    );
  },
);

testBackends('a manual retry continues with the step that failed', async (t, fixture) => {
  const { queue } = fixture;
  const calls: string[] = [];
  fixture.work(async (_, { step }) => {
    await step('a', () => calls.push('a'));
    return await step('b', () => {
      if (calls.push('b') === 2) throw new UnrecoverableError('broken');
      return 'repaired';
    });
  });
  const id = await add(queue);
  t.is((await queue.finished(id)).state, 'dead');
  await queue.retry(id);
  t.is((await queue.finished(id)).result, 'repaired');
  t.deepEqual(calls, ['a', 'b', 'b']);
});

testBackends(
  'the handler undoes its work after the last attempt of a step ends without an outcome',
  async (t, fixture) => {
    const { queue } = fixture;
    let startCount = 0;
    fixture.work(async (_, { step }) => {
      try {
        return await step(
          'hang',
          async ({ signal }) => {
            startCount += 1;
            await once(signal, 'abort');
            throw signal.reason;
          },
          { maxAttempts: 2 },
        );
      } catch (error) {
        return await step('undo', () => `undone after ${Object(error).name}`);
      }
    });
    const job = await queue.finished(await add(queue, { maxAttempts: 1, timeoutMs: 1500 }));
    t.deepEqual([job.result, startCount], ['undone after JobEnded', 2]);
  },
);

testBackends(
  'steps run in loops and in parallel, each once, and a race keeps its winner',
  async (t, fixture) => {
    const { queue } = fixture;
    const winners = new Set<unknown>();
    let callCount = 0;
    const count = (value: number) => () => {
      callCount += 1;
      return value;
    };
    fixture.work(async (_, { step, sleep, receive }) => {
      let sum = (await step('void', () => Promise.all([wait(1), wait(1)]))).length;
      for (let index = 0; index < 5; index += 1) sum += await step(`loop-${index}`, count(1));
      const parallel = Array.from({ length: 1500 }, (_, index) => step(`part-${index}`, count(2)));
      const [parts] = await Promise.all([Promise.all(parallel), sleep('beside', 10)]);
      winners.add(await Promise.race([receive('slow'), receive('fast')]));
      await receive('end');
      return parts.reduce((a, b) => a + b, sum);
    });
    const id = await add(queue);
    await waitUntilSuspended(queue, id, 'fast');
    await queue.send(id, 'fast', 'fast');
    await waitUntilSuspended(queue, id, 'end');
    await queue.send(id, 'slow', 'slow');
    await waitUntilSuspended(queue, id, 'end');
    await queue.send(id, 'end');
    t.like(await queue.finished(id), { result: 3007, step_count: 1510 });
    t.deepEqual([callCount, [...winners]], [1505, ['fast']]);
  },
);

testBackends(
  'a wait that is not awaited yet, or has a running step beside it, holds the job',
  async (t, fixture) => {
    const { queue } = fixture;
    const { opened, open } = createGate();
    let runCount = 0;
    fixture.work(async (job, { step, receive }) => {
      runCount += 1;
      const stop = receive('stop');
      await wait(300);
      const work = step('work', () => queue.send(job.id, 'stop', 'stopped').then(() => opened));
      return await Promise.race([work, stop]).finally(open);
    });
    t.deepEqual([(await queue.finished(await add(queue))).result, runCount], ['stopped', 1]);
  },
);

testBackends('an edited handler keeps the steps whose names it still has', async (t, fixture) => {
  const { queue } = fixture;
  const first = fixture.work(async (_, { step, receive }) => {
    await step('a', () => 'old a');
    await step('b', () => 'old b');
    await receive('removed');
  });
  const id = await add(queue);
  await waitUntilSuspended(queue, id, 'removed');
  await first.close();
  fixture.work(async (_, { step }) => [
    await step('new', () => 'new'),
    await step('b', () => 'new b'),
  ]);
  await queue.promote(id);
  t.deepEqual((await queue.finished(id)).result, ['new', 'old b']);
});

testBackends('a step commits keys, jobs and messages with its result, once', async (t, fixture) => {
  const { queue } = fixture;
  const [key, other] = [queue.name, fixture.createQueue()];
  const [delayed, unwanted] = [await add(other, { delayMs: 600_000 }), await add(other)];
  fixture.work(async (_, { step, sleep }) => {
    const stored = await step('reserve', async ({ commit }) => {
      const success = [
        { op: 'increment', key },
        { op: 'send', id: delayed, name: 'reserved' },
        { op: 'promoteJob', id: delayed },
        { op: 'cancelJob', id: unwanted },
      ] as const;
      await commit('committed', { success });
      throw new Error('a later error changes nothing');
    });
    await sleep('rerun', 20);
    return stored;
  });
  t.is((await queue.finished(await add(queue))).result, 'committed');
  t.like(await other.get(delayed), { state: 'ready', unread_messages: 1 });
  t.like(await other.get(unwanted), { state: 'cancelled' });
  const client = getClient(fixture);
  const success = [
    { op: 'increment', key },
    { op: 'promoteJob', id: unwanted },
  ] as const;
  await t.throwsAsync(client.transaction({ success }), { code: 'wrongState' });
  t.is((await client.kv.get(key))?.value, '1');
});

testBackends(
  'a mistake in a handler ends its job at once, with a clear error',
  async (t, fixture) => {
    const { queue } = fixture;
    const mistakes: Parameters<QueueFixture['work']>[0][] = [
      async (_, { step }) => [await step('a', () => 1), await step('a', () => 2)],
      (_, { step, sleep }) => step('outer', () => wait(1).then(() => sleep('inner', 1))),
      (_, { step }) => step('a', Promise.resolve() as never),
      (_, { step }) => step('a', () => 1, { retries: 1 } as never),
      (_, { sleep }) => sleep('a', '1h' as never),
      (_, { step }) => step('a', () => 'x'.repeat(2_000_000)),
      async (_, { receive, sleep }) => [
        await Promise.race([receive('a'), sleep('b', 1)]),
        await receive('a'),
      ],
      async ({ id }, { receive, sleep, step }) => [
        await Promise.race([receive('a'), sleep('b', 1)]),
        await step('remind', () => queue.send(id, 'a')),
        await receive('a', { timeoutMs: 1 }),
      ],
    ];
    const messages = [
      /"a" is used twice/,
      /inside the step "outer"/,
      /expected a function/,
      /maxAttempts/,
      /milliseconds/,
      /cannot be stored/,
      /may have lost a race/,
      /may have lost a race/,
    ];
    fixture.work((job, context) => mistakes[job.data as number]?.(job, context));
    for (const [index, message] of messages.entries()) {
      const { state, attempts } = await queue.finished((await queue.add('a', index)).id);
      t.deepEqual([state, attempts.length], ['dead', 1]);
      t.regex(attempts[0]?.error ?? '', message);
    }
  },
);

testBackends(
  'closing the worker during a step keeps its result and uses no attempt',
  async (t, fixture) => {
    const { queue } = fixture;
    const calls: string[] = [];
    const handler: Parameters<QueueFixture['work']>[0] = async (_, { step }) => {
      await step('a', async ({ signal }) => {
        calls.push('a');
        await once(signal, 'abort');
      });
      return await step('b', () => calls.push('b'));
    };
    const worker = fixture.work(handler);
    const id = await add(queue, { maxAttempts: 1 });
    await until('the step', () => calls.length > 0);
    await worker.close({ graceMs: 0 });
    fixture.work(handler);
    t.like(await queue.finished(id), { state: 'done', attempt: 1 });
    t.deepEqual(calls, ['a', 'b']);
  },
);

testBackends('work whose last transaction had no effect is not done', async (t, fixture) => {
  const { queue } = fixture;
  const key = queue.name;
  await getClient(fixture).kv.put(key, 'taken');
  const book = { compare: [{ key, exists: false }] } as const;
  const handlers: [Parameters<QueueFixture['work']>[0], RegExp][] = [
    [(_, { complete }) => complete('booked', book), /^dead 2 a comparison of complete failed/],
    [
      (_, { complete }) => complete(1, { success: [{ op: 'increment', key }] }).catch(() => 1),
      /^dead 2 /,
    ],
    [
      (_, { complete }) =>
        complete(1, { ...book, failure: [{ op: 'increment', key: `${key}/n` }] }),
      /^dead 1 a comparison/,
    ],
    [
      (_, { step }) => step('book', ({ commit }) => commit('booked', book), soon),
      /^dead 1 a comparison of commit failed/,
    ],
    [
      (_, { step, complete }) => step('book', () => complete('booked', book), soon),
      /^dead 1 a comparison of complete failed/,
    ],
    [
      (_, { step }) => step('book', ({ commit }) => commit(1, book).then(() => commit('sold out'))),
      /^done 1 sold out$/,
    ],
    [
      (_, { step, complete }) => step('book', () => complete(1, book), soon).catch(() => 'undone'),
      /^done 1 undone$/,
    ],
  ];
  fixture
    .work((job, context) => handlers[job.data as number]?.[0](job, context))
    .on('error', () => undefined);
  for (const [index, [, expected]] of handlers.entries()) {
    const { id } = await queue.add('a', index, { maxAttempts: 2, ...soon });
    const { state, attempt, attempts, result } = await queue.finished(id);
    t.regex(`${state} ${attempt} ${result ?? attempts.at(-1)?.error}`, expected);
  }
});

testBackends('a step of a job with one attempt runs once', async (t, fixture) => {
  fixture.work((_, { step }) => step('charge', () => Promise.reject(new Error('timed out'))));
  t.like(await fixture.queue.finished(await add(fixture.queue, { maxAttempts: 1 })), {
    state: 'dead',
    steps: [{ state: 'failed', attempt: 1 }],
  });
});
