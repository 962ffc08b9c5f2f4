import test from 'ava';
import { utf8BytesOf } from '../../../src/common/codec/byte-string.ts';
import type { MonotonicMs, WallMs } from '../../../src/consensus/state/types.ts';
import { JobMeter } from '../../../src/host/jobs/metrics.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { LogOn } from '../../machines/runtime/log-on.ts';

const job = {
  ...{ queue: 'mail', type: 't', group: '', payload: utf8BytesOf('1'), priority: 500 },
  ...{ name: undefined, ttlMs: undefined, rules: undefined, delayMs: 0, startsAtMs: 0 },
  after: undefined,
};
const add = (count: number): Operation => ({
  op: 'jobs.add',
  jobs: Array.from({ length: count }, () => job),
});
const taker = { id: 'c1', worker: 'w', queues: ['mail'], max: 2, leaseMs: undefined };

test('JobMeter records counts, rates and latencies, and ignores replayed events', t => {
  const log = new LogOn();
  log.open();
  log.run({ type: 'raiseLevel', level: log.state.limits.knownLevel });
  const clock = {
    monotonicNow: () => log.wallMs as MonotonicMs,
    wallNow: () => log.wallMs as WallMs,
  };
  const meter = new JobMeter(log.state, clock);
  const pass = (ms: number): void => {
    log.wallMs += ms;
    meter.look();
  };
  log.do(add(5));
  pass(40);
  log.do({ op: 'jobs.claim', takers: [taker] });
  pass(0);
  pass(1000);
  const [activity] = meter.activity();
  t.like(activity, { queue: 'mail', marks: { added: 5, ready: 5, claimed: 2 } });
  t.deepEqual(activity?.rates.claimed, { lastSecond: 2, lastMinute: 2 / 60 });
  t.is(activity?.toStart.sumMs, 80);
  pass(61_000);
  t.deepEqual(meter.activity()[0]?.rates.claimed, { lastSecond: 0, lastMinute: 0 });

  // A new meter sees only old events, as during log replay after a restart.
  const later = new JobMeter(log.state, clock);
  later.look();
  t.deepEqual(later.activity(), []);
});
