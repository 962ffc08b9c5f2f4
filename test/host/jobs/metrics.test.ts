import test from 'ava';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import type { MonotonicMs, WallMs } from '../../../src/consensus/state/types.ts';
import { JobMeter } from '../../../src/host/jobs/metrics.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { LogHarness } from '../../machines/runtime/log-harness.ts';

const job = {
  ...{ queue: 'mail', type: 't', group: '', payload: encodeUtf8('1'), priority: 500 },
  ...{ name: undefined, ttlMs: undefined, rules: undefined, delayMs: 0, startsAtMs: 0 },
  after: undefined,
};
const add = (count: number): Operation => ({
  op: 'jobs.add',
  jobs: Array.from({ length: count }, () => job),
});
const claimRequest = { id: 'c1', worker: 'w', queues: ['mail'], max: 2, leaseMs: undefined };

test('JobMeter records job counts, rates and wait times per queue, and ignores old job events replayed after a restart', t => {
  const log = new LogHarness();
  log.open();
  log.run({ type: 'raiseLevel', level: log.state.limits.supportedLevel });
  const clock = {
    monotonicNow: () => log.wallMs as MonotonicMs,
    wallNow: () => log.wallMs as WallMs,
  };
  const meter = new JobMeter(log.state, clock);
  const advanceTime = (ms: number): void => {
    log.wallMs += ms;
    meter.collect();
  };
  log.do(add(5));
  advanceTime(40);
  log.do({ op: 'jobs.claim', takers: [claimRequest] });
  advanceTime(0);
  advanceTime(1000);
  const [activity] = meter.activity();
  t.like(activity, { queue: 'mail', marks: { added: 5, ready: 5, claimed: 2 } });
  t.deepEqual(activity?.rates.claimed, { lastSecond: 2, lastMinute: 2 / 60 });
  t.is(activity?.toStart.sumMs, 80);
  advanceTime(61_000);
  t.deepEqual(meter.activity()[0]?.rates.claimed, { lastSecond: 0, lastMinute: 0 });

  // A new meter sees only old events, as during log replay after a restart.
  const restarted = new JobMeter(log.state, clock);
  restarted.collect();
  t.deepEqual(restarted.activity(), []);
});
