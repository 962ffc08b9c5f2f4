import test from 'ava';
import { supportedFeatureLevel } from '../../src/common/feature-levels.ts';
import { NodeMonitor } from '../../src/host/services/node-monitor.ts';

/** A leader with one service instance, whose log applies nothing until the test says so. */
function startMonitor() {
  let [nowMs, poll] = [0, (): void => undefined];
  const leader = { pollDelayMs: 0, elect: (): void => undefined };
  const onApplied: (() => void)[] = [];
  const states = { services: { instances: { size: 1 } } };
  const applyLoop = {
    isPaused: false,
    state: { appliedIndex: 10, level: supportedFeatureLevel, states },
  };
  const view = { role: 'leader', identity: { id: 'n0' }, memberFacts: () => [] };
  new NodeMonitor({
    host: { now: () => nowMs, view: () => view },
    applyLoop,
    timers: {
      after: (delayMs: number, run: () => void) => {
        leader.pollDelayMs = delayMs;
        poll = run;
      },
    },
    requests: {
      onElected: (run: () => void) => {
        leader.elect = run;
      },
      propose: (_: unknown, reply: (result: object) => void) =>
        reply({ type: 'appended', position: { term: 1, index: 12 + onApplied.length } }),
      appliedAt: (_: unknown, run: () => void) => onApplied.push(run),
    },
  } as never).start();
  /** Returns the number of renewals so far. */
  const passSecond = (): number => {
    nowMs += 1000;
    poll();
    return onApplied.length;
  };
  return { leader, applyLoop, onApplied, passSecond };
}

test('the leader skips a renewal only while an earlier one is half applied', t => {
  const { applyLoop, onApplied, passSecond } = startMonitor();
  t.deepEqual([passSecond(), passSecond()], [1, 2], 'the first is not committed yet');

  applyLoop.isPaused = true;
  t.is(passSecond(), 3, "a client's long entry is half applied");

  applyLoop.state.appliedIndex = 11;
  t.deepEqual([passSecond(), passSecond()], [3, 3]);

  for (const run of onApplied) run();
  applyLoop.state.appliedIndex = 14;
  t.is(passSecond(), 4);
});

test('a new leader renews at once, and then every second', t => {
  const { leader, passSecond } = startMonitor();
  leader.elect();
  t.is(leader.pollDelayMs, 0);
  t.deepEqual([passSecond(), leader.pollDelayMs], [1, 1000]);
});
