import { mock } from 'node:test';
import test from 'ava';
import { respondWithResult, withMockGateways } from './mock-gateways.ts';

const realPerformance = performance;
let advance = (_ms: number): void => undefined;

// Like those of Vitest and Jest, these fakes also replace `performance`.
test.beforeEach(() => {
  let nowMs = 0;
  mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'Date'] });
  Object.assign(globalThis, { performance: { now: () => nowMs } });
  advance = ms => {
    nowMs += ms;
    mock.timers.tick(ms);
  };
});

test.afterEach.always(() => {
  mock.timers.reset();
  Object.assign(globalThis, { performance: realPerformance });
});

test.serial('advancing fake timers does not end a pending append', t =>
  withMockGateways(
    [(_, response) => respondWithResult(response, { first: 1, last: 1 })],
    async ({ client }) => {
      const pending = client.log.append([{}]);
      advance(60_000);
      t.deepEqual(await pending, { first: 1, last: 1 });
    },
  ),
);

test.serial('a call reaches its deadline while fake timers stand still', t =>
  withMockGateways(['dead'], async ({ client }) => {
    await t.throwsAsync(client.log.append([{}], { timeoutMs: 200 }), { code: 'serverUnreachable' });
  }),
);

test.serial('advancing fake timers does not cost a lock its lease', t =>
  withMockGateways(
    [(_, response) => respondWithResult(response, { lease: 1, token: 1 })],
    async ({ client }) => {
      const { signal } = await client.locks.acquire('lock', { ttlMs: 600_000 });
      advance(3_600_000);
      t.false(signal.aborted);
    },
  ),
);
