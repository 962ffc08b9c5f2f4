import test from 'ava';
import { scheduler } from '../../../src/common/scheduling/scheduler.ts';
import type { Event, MonotonicMs, WallMs } from '../../../src/consensus/state/types.ts';
import { Host } from '../../../src/host/core/host.ts';
import { makeLeader, replica } from '../../consensus/fixtures.ts';

/** Creates a host with manual clocks and timers. */
function createTestHost(server = replica({ terms: [1] })) {
  const times = { nowMs: 1000, wallMs: 5_000_000 };
  const timers: (() => void)[] = [];
  const host = new Host(server, {
    clock: {
      monotonicNow: () => times.nowMs as MonotonicMs,
      wallNow: () => times.wallMs as WallMs,
    },
    timers: {
      after: (_, run) => {
        timers.push(run);
        return () => undefined;
      },
      yieldToEventLoop: () => Promise.resolve(),
      scheduler,
      slice: () => () => false,
    },
  });
  return { host, times, timers };
}

test('Host queues events dispatched before start() and passes them to the Raft core once it is started', t => {
  const server = replica({ terms: [1] });
  makeLeader(server, 900);
  const { host } = createTestHost(server);
  const payload = new Uint8Array(1);
  host.dispatch({ type: 'propose', proposals: [{ id: 7, payload }], wallMs: 1 as WallMs });
  host.dispatch({ type: 'read', id: 8 });
  t.is(server.log.lastIndex, 2 as never, 'the proposal must not be handled before start');
  const kinds: string[] = [];
  host.start(effects => kinds.push(...effects.map(({ type }) => type)));
  t.is(server.log.lastIndex, 3 as never);
  t.true(kinds.includes('append'));
});

test('Host stops handling events when the Raft core throws, and rethrows the error from a timer', t => {
  const { host, timers } = createTestHost();
  let steps = 0;
  host.start(() => {
    steps += 1;
  });
  // Compacting unapplied entries fails an assertion in the core.
  const invalidEvent: Event = { type: 'compacted', baseIndex: 99 as never };
  t.throws(() => host.dispatch(invalidEvent), { message: /only applied entries may be compacted/ });
  const stepsBefore = steps;
  host.dispatch({ type: 'tick' });
  t.is(steps, stepsBefore);
  t.true(host.isStopped);
  t.throws(() => timers.at(-1)?.(), { message: /only applied entries may be compacted/ });
});

test('wallNow() matches the system clock after the machine resumes from suspend', t => {
  const { host, times } = createTestHost();
  host.start(() => undefined);
  times.wallMs += 48 * 60 * 60 * 1000;
  t.is(host.wallNow(), times.wallMs as WallMs);
});
