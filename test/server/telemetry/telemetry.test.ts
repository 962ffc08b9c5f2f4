import test from 'ava';
import { latencyBoundsMs } from '../../../src/common/types.ts';
import { trackedBatchesMax } from '../../../src/server/telemetry/batch-times.ts';
import { Telemetry } from '../../../src/server/telemetry/telemetry.ts';

/** The telemetry of the leader n0, with a clock and follower positions that the test controls. */
function createLeader() {
  const durable: Record<string, number> = {};
  const view = {
    role: 'leader',
    identity: { id: 'n0' },
    config: { members: ['n0', 'n1', 'n2'].map(id => ({ id })) },
    durableIndexOf: (id: string) => durable[id] ?? 0,
  };
  const clock = { nowMs: 0 };
  const telemetry = new Telemetry(view as never, () => clock.nowMs);
  return {
    ...{ view, clock, telemetry },
    append: (...indexes: number[]) =>
      telemetry.appended(indexes.map(index => ({ index })) as never),
    acknowledge(id: string, index: number) {
      durable[id] = index;
      telemetry.received();
    },
    commit: (index: number) =>
      telemetry.onEvent({ type: 'committed', isLeader: true, position: { index } } as never),
  };
}

/** Builds the expected histogram of some durations. */
const histogramOf = (...durationsMs: number[]) => ({
  counts: [...latencyBoundsMs, Number.POSITIVE_INFINITY].map(
    (bound, bucket) =>
      durationsMs.filter(ms => ms <= bound && ms > (latencyBoundsMs[bucket - 1] ?? -1)).length,
  ),
  sumMs: durationsMs.reduce((sum, ms) => sum + ms, 0),
});

test('each batch is measured once per step and follower, from its own append', t => {
  const { clock, telemetry, append, acknowledge, commit } = createLeader();
  append(1, 2);
  clock.nowMs = 4;
  append(3);
  acknowledge('n1', 1);
  clock.nowMs = 5;
  telemetry.persisted(3);
  clock.nowMs = 30;
  acknowledge('n1', 3);
  commit(3);
  t.is(telemetry.describe(2).tracedEntry, null);
  telemetry.applying();
  clock.nowMs = 32;
  telemetry.applied(2, 7);
  clock.nowMs = 20_000;
  acknowledge('n2', 2);
  t.like(telemetry.describe(2), {
    commit: histogramOf(30, 26),
    apply: histogramOf(2),
    replication: { n1: histogramOf(30, 26), n2: histogramOf(20_000) },
    writes: 7,
    tracedEntry: { durableMs: 5, committedMs: 30, appliedMs: 32 },
  });
  t.is(telemetry.describe(4).tracedEntry, null);
});

test('batches from before a step-down, and those appended as follower, are not measured', t => {
  const { view, telemetry, append, acknowledge, commit } = createLeader();
  append(1);
  telemetry.onEvent({ type: 'steppedDown' } as never);
  view.role = 'follower';
  append(2);
  view.role = 'leader';
  acknowledge('n1', 2);
  commit(2);
  t.like(telemetry.describe(0), { commit: histogramOf(), replication: { n1: histogramOf() } });
});

test('a follower that lags by more than the ring holds is measured for the newest batches', t => {
  const { clock, telemetry, append, acknowledge } = createLeader();
  for (let index = 1; index <= trackedBatchesMax + 10; index += 1) append(index);
  clock.nowMs = 1;
  acknowledge('n1', 12);
  t.deepEqual(telemetry.describe(0).replication?.['n1'], histogramOf(1, 1));
});

test('removed members are dropped, and only the last 50 leaders are kept', t => {
  const { view, telemetry, acknowledge } = createLeader();
  acknowledge('n1', 0);
  view.config.members.pop();
  for (let step = 2; step <= 120; step += 1) {
    telemetry.onEvent({ type: 'leaderKnown', leader: 'n1', term: Math.floor(step / 2) } as never);
  }
  const { replication = {}, leaders = [] } = telemetry.describe(0);
  t.deepEqual(Object.keys(replication), ['n1']);
  t.deepEqual([leaders.length, leaders[0]?.term, leaders.at(-1)?.term], [50, 11, 60]);
});
