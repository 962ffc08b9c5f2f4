import assert from 'node:assert/strict';
import { once } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import {
  type Processor,
  type ProcessorContext,
  RetryError,
  type StepOptions,
} from '../../../src/sdk/jobs/index.ts';
import type { Case } from '../../fixtures/cases.ts';
import { receiveCases } from './receive-cases.ts';
import { StepWorld } from './step-world.ts';

type Handler = Processor<unknown, unknown>;
type Combine = (message: Promise<unknown>, other: Promise<unknown>) => Promise<unknown>;

/** Runs the handler once, and again after each of `events`. Returns the job's result. */
async function finish(
  world: StepWorld,
  handler: Handler,
  ...events: (() => void)[]
): Promise<unknown> {
  await world.run(handler);
  for (const event of events) {
    event();
    await world.run(handler);
  }
  return world.end?.action === 'complete'
    ? world.end.result
    : assert.fail(`${JSON.stringify(world.end)}`);
}

const inWorld = (title: string, run: (world: StepWorld) => Promise<void>): Case => ({
  title,
  run: () => run(new StepWorld()),
});

/** A step during which a message arrives. */
const remind = (world: StepWorld, { step }: ProcessorContext) =>
  step('remind', () => world.send('approval', 'first'));

export const replayCases: readonly Case[] = [
  ...receiveCases,
  inWorld('a receive that wins its race can be repeated after a step', async world => {
    const handler: Handler = async (_, { receive, sleep, step }) => {
      for (const round of [1, 2, 3]) {
        const vote = await Promise.race([receive('vote'), sleep(`patience-${round}`, 60_000)]);
        await step(`count-${round}`, () => vote);
      }
      return 'counted';
    };
    // The first round's sleep ends during the third round.
    const send = (): void => {
      world.pass(35_000);
      world.send('vote');
    };
    assert.equal(await finish(world, handler, send, send, send), 'counted');
  }),
  inWorld(
    'a receive throws in every run if the loser of a race has taken a message',
    async world => {
      const errors: string[] = [];
      const handler: Handler = async (_, context) => {
        const { receive, sleep } = context;
        await Promise.race([receive('approval'), sleep('patience', 0)]);
        await remind(world, context);
        assert.throws(
          () => receive('approval'),
          error => errors.push(String(error)) > 0,
        );
        await receive('end');
      };
      await finish(world, handler, () => world.send('end'));
      assert.match(errors.join(), /lost a race.*lost a race/);
    },
  ),
  inWorld(
    'the loser of a race keeps its message for a handler that awaits it again',
    async world => {
      const handler: Handler = async (_, context) => {
        const { receive, sleep } = context;
        const approval = receive('approval');
        await Promise.race([approval, sleep('patience', 0)]);
        await remind(world, context);
        return [await approval, await receive('approval')];
      };
      assert.deepEqual(await finish(world, handler, () => world.send('approval', 'second')), [
        'first',
        'second',
      ]);
    },
  ),
  inWorld('a receive beside other steps can be repeated if it has lost no race', async world => {
    const handler: Handler = async (_, context) => {
      const { receive, sleep, step } = context;
      const [one] = await Promise.all([
        receive('approval'),
        step('send', () => world.send('approval', 1)),
      ]);
      const listen = async () => [await receive('approval'), await receive('approval')];
      const work = () => sleep('patience', 0).then(() => remind(world, context));
      return [one, ...(await Promise.all([listen(), work()]))[0]];
    };
    assert.deepEqual(await finish(world, handler, () => world.send('approval', 3)), [
      1,
      'first',
      3,
    ]);
  }),
  ...Object.entries({
    'Promise.all': (message, work) => Promise.all([message, work]),
    'Promise.allSettled': (message, work) => Promise.allSettled([message, work]),
    'a function under Promise.all': (message, work) =>
      Promise.all([(async () => [await message])(), work]),
    'a callback under Promise.all': (message, work) =>
      Promise.all([message.then(String).finally(String), work]),
  } satisfies Record<string, Combine>).map(([name, combine]) =>
    inWorld(
      `a receive in ${name} beside a chain of steps can be repeated once it is awaited again`,
      async world => {
        const handler: Handler = async (_, context) => {
          const { receive, sleep, step } = context;
          const work = sleep('patience', 0)
            .then(() => remind(world, context))
            .then(() => step('pack', () => 1));
          const approval = receive('approval');
          await combine(approval, work);
          assert.throws(() => receive('approval'), /lost a race/);
          await approval;
          return await receive('approval');
        };
        assert.equal(
          await finish(world, handler, () => world.send('approval', 'second')),
          'second',
        );
      },
    ),
  ),
  ...Object.entries({
    'Promise.all': (message, timeout) =>
      Promise.race([Promise.all([message]), timeout.then(String)]),
    'a function': (message, timeout) => Promise.race([(async () => [await message])(), timeout]),
    'Promise.any': (message, timeout) => Promise.any([message, timeout]),
  } satisfies Record<string, Combine>).map(([name, combine]) =>
    inWorld(
      `a receive throws if an earlier one in ${name} has lost a race and taken a message`,
      async world => {
        await world.run(async (_, context) => {
          await combine(context.receive('approval'), context.sleep('patience', 0));
          await remind(world, context);
          await context.receive('approval');
        });
        assert.match(JSON.stringify(world.end), /"action":"fail".*lost a race/);
      },
    ),
  ),
  ...[1, 4].map(maxAttempts =>
    inWorld(
      `a step has the ${maxAttempts} attempts of its job, unless it sets its own`,
      async world => {
        world.overrides = { max_attempts: maxAttempts };
        const backoff = { ms: 0 };
        const handler: Handler = (_, { step }) => {
          const count = (name: string, options?: StepOptions) =>
            step(
              name,
              ({ attempt }) => Promise.reject(new RetryError(`${attempt}`, { delayMs: 0 })),
              options,
            ).catch(({ message }) => Number(message));
          return Promise.all([count('a'), count('b', { backoff }), count('c', { maxAttempts: 2 })]);
        };
        assert.deepEqual(await finish(world, handler), [maxAttempts, maxAttempts, 2]);
      },
    ),
  ),
  inWorld(
    'an attempt or a step whose last transaction was refused does not count as done',
    async world => {
      const invalid = { success: 1 } as never;
      await world.run(async (_, { step, complete }) => {
        const options = { maxAttempts: 1 };
        await assert.rejects(step('a', ({ commit }) => commit(1, invalid).catch(() => 1), options));
        await assert.rejects(step('b', () => complete(1, invalid).catch(() => 1), options));
        await complete(1, invalid).catch(() => 1);
      });
      assert.match(JSON.stringify(world.end), /"action":"fail","error":"complete: /);
    },
  ),
  ...(['log', 'other work'] as const).map(pause =>
    inWorld(
      `a lane that awaits ${pause} between its steps wins its race in every run`,
      async world => {
        const handler: Handler = async (_, { step, receive, log }) => {
          const prepare = async () => {
            await step('pick', () => 1);
            await (pause === 'log' ? log('picked') : wait(20));
            return await step('pack', () => 'packed');
          };
          return [await Promise.race([prepare(), receive('cancel')]), await receive('end')];
        };
        assert.deepEqual(
          await finish(
            world,
            handler,
            () => world.send('cancel'),
            () => world.send('end'),
          ),
          ['packed', 'end'],
        );
      },
    ),
  ),
  inWorld('a call that stores nothing precedes stored outcomes in every run', async world => {
    const handler: Handler = async (_, { step, receive, dependencies }) => {
      const read = async () => {
        for (let count = 0; count < 10; count += 1) await dependencies();
        return 'read';
      };
      return [await Promise.race([step('a', () => 'step'), read()]), await receive('end')];
    };
    assert.deepEqual(await finish(world, handler, () => world.send('end')), ['read', 'end']);
  }),
  inWorld('a message that arrives during a step wins the race against it', async world => {
    const handler: Handler = (_, { step, receive }) =>
      Promise.race([step('work', () => world.send('cancel')), receive('cancel')]);
    assert.equal(await finish(world, handler), 'cancel');
  }),
  inWorld(
    'a loop gets the messages from before its deadline, although no worker ran',
    async world => {
      const handler: Handler = async (_, { sleep, receive }) => {
        const [deadline, votes] = [sleep('deadline', 60_000), [] as unknown[]];
        for (;;) {
          const vote = await Promise.race([deadline, receive('vote')]);
          if (vote === undefined) return votes;
          votes.push(vote);
        }
      };
      const vote = (): void => {
        for (const number of [1, 2, 3, 4]) {
          world.send('vote', number);
          world.pass(25_000);
        }
      };
      assert.deepEqual(await finish(world, handler, vote), [1, 2, 3]);
    },
  ),
  inWorld(
    'a stored step ignores its arguments, and a new wait takes any finite delay or a date',
    async world => {
      await world.run(async (_, { step, sleep, receive }) => {
        await Promise.all([
          step('a', () => 1),
          sleep('past', -0.5),
          receive('b', { timeoutMs: -1 }),
        ]);
        await sleep('date', new Date(Date.now() + 86_400_000));
      });
      world.pass(86_000_000);
      assert.equal(world.job.state, 'scheduled');
      world.pass(400_000);
      const edited: Handler = (_, { step, sleep }) =>
        sleep('date', Number.NaN).then(() => step('a', () => 2, { maxAttempts: -1 }));
      assert.equal(await finish(world, edited), 1);
    },
  ),
  inWorld(
    'log lines and progress are not repeated, whether or not their text varies',
    async world => {
      const handler: Handler = async (job, { receive, log, progress }) => {
        for (const turn of [1, 2, 3]) {
          await Promise.all([log(`${job.token}`), progress(turn)]);
          await Promise.all([receive('reply'), log('waiting')]);
        }
      };
      const reply = () => world.send('reply');
      await finish(world, handler, reply, () => undefined, reply, reply);
      assert.deepEqual([world.lines.length, world.progress], [6, [1, 2, 3]]);
    },
  ),
  inWorld('a short backoff waits in the worker, and a long one suspends the job', async world => {
    const passed: number[] = [];
    world.onPoint = () => void world.pass(20);
    await world.run(async (_, { step }) => {
      for (const ms of [30, 11_000])
        passed.push(
          await step(`${ms}`, ({ attempt }) => (attempt > 1 ? ms : assert.fail()), {
            backoff: { ms },
          }),
        );
    });
    assert.deepEqual([passed, world.job.state], [[30], 'scheduled']);
  }),
  inWorld(
    "a step's timeout aborts its signal, and fails an attempt that ignores it",
    async world => {
      const signals: AbortSignal[] = [];
      const handler: Handler = (_, { step }) =>
        step(
          'call',
          ({ signal }) =>
            signals.push(signal) === 1
              ? once(signal, 'abort').then(() => wait(1))
              : new Promise(() => undefined),
          { timeoutMs: 5, maxAttempts: 2, backoff: { ms: 0 } },
        ).catch(String);
      assert.equal(
        await finish(world, handler),
        'TimeoutError: the step "call" timed out after 5 ms',
      );
      assert.deepEqual(
        signals.map(({ aborted }) => aborted),
        [true, true],
      );
    },
  ),
  inWorld(
    'a closing worker finishes the running step, starts no other, and releases the job',
    async world => {
      const calls: string[] = [];
      world.onPoint = () => (calls.length > 0 ? 'close' : undefined);
      await world.run(async (_, { step }) => {
        for (const name of ['a', 'b']) await step(name, () => calls.push(name));
      });
      assert.deepEqual([calls, world.job.state, world.job.run.attempts], [['a'], 'ready', []]);
    },
  ),
];
