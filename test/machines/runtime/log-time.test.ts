import test from 'ava';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import {
  applyEntry,
  createReplicatedState,
} from '../../../src/machines/runtime/replicated-state.ts';
import { makeLeader, ofType, replica, stepAt } from '../../consensus/fixtures.ts';
import { checkLogTime } from './log-time.ts';

const hour = 60 * 60 * 1000;
const tick = encodeCommand({ type: 'tick', idempotencyMaxBytes: undefined, operations: [] });

test("the state machine clock, derived from log entry timestamps, advances only with the current leader's monotonic clock", async t => {
  t.is(await checkLogTime(300), undefined);
});

test("the state machine clock keeps advancing under a new leader when the previous leader's wall clock was a day ahead", t => {
  const aheadMs = 1_000_000 + 25 * hour;
  const server = replica({ terms: [1], wallMs: aheadMs });
  const state = createReplicatedState();
  applyEntry(state, { index: 1, term: 1, wallMs: aheadMs, kind: 'command', payload: tick });
  makeLeader(server, 1000);
  for (const [id, atMs] of [1000, 2000, 3500].entries()) {
    const event = { proposals: [{ id, payload: tick }], wallMs: (1_000_000 + atMs) as never };
    const effects = stepAt(server, atMs, { type: 'propose', ...event });
    for (const { entries } of ofType(effects, 'append')) {
      for (const entry of entries) applyEntry(state, entry);
    }
  }
  t.is(state.clock.nowMs, 2500);
});
