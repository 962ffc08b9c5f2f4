import assert from 'node:assert/strict';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { jobsPerRoundMax, retriesPerSecondMax } from '../../../src/host/jobs/due-proposer.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { scheduleBullJob } from '../../fixtures/bullmq-operations.ts';
import type { Case } from '../../fixtures/cases.ts';
import { ScheduleLeader } from './schedule-leader.ts';

const secondMs = 1000;
const dayMs = 86_400_000;
const turnMaxMs = 20;

type Options = {
  readonly missed?: 'skip' | 'one' | 'all';
  readonly queue?: string;
  readonly everyMs?: number;
  readonly isCron?: boolean;
};

const schedule = (
  id: string,
  { missed = 'one', queue = 'q', everyMs = secondMs, isCron = false }: Options = {},
): Operation => ({
  op: 'schedules.put',
  id,
  timing: isCron
    ? { type: 'cron', pattern: String(everyMs), timezone: 'UTC' }
    : { type: 'every', everyMs },
  ...{ queue, type: 't', group: '', payload: encodeUtf8('1'), priority: undefined },
  ...{ ttlMs: undefined, rules: undefined, missed, overlap: 'allow' },
});

const listIds = (count: number): string[] =>
  Array.from({ length: count }, (_, index) => `poll-${index}`);
const schedules = (count: number, options?: Options): Operation[] =>
  listIds(count).map(id => schedule(id, options));

function limitQueue(queue: string, maxJobs: number): Operation {
  const unset = [
    'isPaused',
    'concurrency',
    'groupConcurrency',
    'rate',
    'keep',
    'keepMs',
    'priority',
  ];
  const settings = Object.fromEntries([...unset, 'rules'].map(name => [name, undefined]));
  const operation = { op: 'jobs.configure', queue, settings: { ...settings, maxJobs }, unset: [] };
  return operation as unknown as Operation;
}

/** Returns a leader that is elected `outageMs` after the operations were applied. */
function electAfter(outageMs: number, operations: readonly Operation[]): ScheduleLeader {
  const leader = new ScheduleLeader();
  leader.setRole('follower');
  leader.write(...operations);
  leader.wait(outageMs);
  assert.deepEqual(leader.entries, []);
  leader.setRole('leader');
  return leader;
}

const listCauses = ({ lateness }: ScheduleLeader): string[] =>
  lateness.listConditions().map(({ code, cause }) => `${code}: ${cause}`);

export const schedulerCases: readonly Case[] = [
  {
    title: 'a schedule creates exactly one job per scheduled time, and never early',
    run: () => {
      const leader = new ScheduleLeader();
      leader.write(schedule('s'));
      leader.wait(secondMs - 1);
      assert.equal(leader.countJobs('q'), 0);
      leader.wait(1);
      assert.equal(leader.countJobs('q'), 1);
      leader.wait(3 * secondMs);
      assert.deepEqual(
        leader.listSlots('s'),
        [1, 2, 3, 4].map(n => 1_000_000 + n * secondMs),
      );
      // Scheduled times that have fired must not fire again after the clock is set back.
      leader.nowMs -= 2 * secondMs;
      leader.write();
      leader.wait(2 * secondMs);
      assert.equal(leader.countJobs('q'), 4);
      leader.wait(secondMs);
      assert.equal(leader.countJobs('q'), 5);
    },
  },
  {
    title:
      'scheduled runs missed without a leader follow the schedule’s policy: skip, run one or run all',
    run: () => {
      const counts = (['skip', 'one', 'all'] as const).map(missed =>
        electAfter(215 * secondMs, [schedule('s', { missed, everyMs: 20 * secondMs })]).countJobs(
          'q',
        ),
      );
      assert.deepEqual(counts, [0, 1, 10]);
    },
  },
  {
    title: 'a changed schedule fires at its new time only, and a removed one not at all',
    run: () => {
      const leader = new ScheduleLeader();
      leader.write(schedule('changed'), schedule('removed'));
      leader.write(schedule('changed', { everyMs: 2500 }), {
        op: 'schedules.remove',
        id: 'removed',
      });
      leader.wait(3 * secondMs);
      assert.deepEqual(leader.listSlots('changed'), [1_002_500]);
      assert.equal(leader.entries.flat().length, 1);
    },
  },
  {
    title: 'a schedule with a full queue is retried and does not block other schedules',
    run: () => {
      const leader = new ScheduleLeader();
      leader.write(limitQueue('full', 1), schedule('s', { queue: 'full' }), schedule('t'));
      for (const count of [1, 2, 3]) {
        leader.wait(secondMs);
        assert.deepEqual([leader.countJobs('full'), leader.countJobs('q')], [1, count]);
      }
      leader.write(limitQueue('full', 2));
      leader.wait(secondMs);
      assert.deepEqual([leader.countJobs('full'), leader.countJobs('q')], [2, 4]);
    },
  },
  {
    title: 'missed runs that do not fit into their queue together are added oldest first',
    run: () => {
      const operations = [limitQueue('q', 2), schedule('s', { missed: 'all' })];
      const leader = electAfter(5 * secondMs, operations);
      leader.wait(3 * secondMs);
      assert.deepEqual(leader.listSlots('s'), [1_001_000, 1_002_000]);
    },
  },
  {
    title: 'many refused schedules are retried at a bounded rate and delay no other schedule',
    run: () => {
      const leader = new ScheduleLeader();
      leader.commitMs = 10;
      leader.write(
        limitQueue('full', 1),
        ...schedules(1500, { queue: 'full' }),
        schedule('report'),
      );
      leader.wait(4500);
      const entryCount = leader.entries.length;
      leader.wait(3 * secondMs);
      assert.equal(leader.countJobs('q'), 7);
      assert.ok(leader.entries.length - entryCount < 1.2 * 3 * retriesPerSecondMax);
    },
  },
  {
    title: 'schedules that are due together fire in few entries, the most overdue first',
    run: () => {
      const report = schedule('report', { everyMs: 900 });
      const { entries } = electAfter(secondMs, [...schedules(1499), report]);
      assert.deepEqual(
        entries.map(({ length }) => length),
        [jobsPerRoundMax, jobsPerRoundMax, jobsPerRoundMax],
      );
      const [first] = entries.flat();
      assert.equal(first?.op === 'schedules.fire' && first.id, 'report');
    },
  },
  {
    title: 'a schedule keeps running beside more frequent schedules than the leader can fire',
    run: () => {
      const leader = new ScheduleLeader();
      leader.commitMs = 400;
      leader.write(...schedules(1500), schedule('report', { everyMs: 2000, queue: 'reports' }));
      leader.wait(11_900);
      assert.equal(leader.countJobs('reports'), 5);
    },
  },
  {
    title: 'a schedule fires after its proposal was rejected',
    run: () => {
      const leader = new ScheduleLeader();
      leader.write(schedule('s', { everyMs: 10 * secondMs }));
      leader.isRejecting = true;
      leader.wait(10 * secondMs);
      leader.isRejecting = false;
      leader.wait(secondMs);
      assert.equal(leader.countJobs('q'), 1);
    },
  },
  {
    title: 'a new leader evaluates cron patterns in slices, and later only those that change',
    run: () => {
      const daily = { isCron: true, everyMs: dayMs };
      const leader = electAfter(0, schedules(2000, daily));
      assert.equal(leader.cpuMs, 2000);
      assert.ok(leader.longestTurnMs <= turnMaxMs, `${leader.longestTurnMs} ms`);
      leader.write(schedule('poll-7', { ...daily, everyMs: 2 * dayMs }));
      leader.wait(3_600_000);
      assert.equal(leader.cpuMs, 2001);
    },
  },
  {
    title: 'the missed runs of cron schedules are found in slices',
    run: () => {
      const leader = electAfter(dayMs, schedules(3, { isCron: true, missed: 'all' }));
      assert.equal(leader.countJobs('q'), 300);
      assert.ok(leader.longestTurnMs <= turnMaxMs, `${leader.longestTurnMs} ms`);
    },
  },
  {
    title: 'a late schedule is a condition and a figure until it fires, and an outage is neither',
    run: () => {
      const operations = [limitQueue('q', 1), schedule('s'), schedule('t')];
      const leader = electAfter(dayMs, operations);
      leader.wait(4900);
      assert.deepEqual(listCauses(leader), []);
      leader.wait(1100);
      assert.deepEqual(listCauses(leader), [
        'schedulesLate: 2 schedules are up to 6 s late, because there is no room for new jobs',
      ]);
      assert.deepEqual(leader.lateness.figures, [
        { machine: 'schedules', name: 'late_ms', value: 6000 },
        { machine: 'bullmq', name: 'late_ms', value: 0 },
      ]);
      leader.write(limitQueue('q', 100));
      leader.wait(secondMs);
      assert.deepEqual(listCauses(leader), []);
      leader.commitMs = dayMs;
      leader.wait(8 * secondMs);
      assert.deepEqual(listCauses(leader), ['schedulesLate: 2 schedules are up to 7 s late']);
    },
  },
  {
    title: 'a schedule that the leader cannot evaluate is a condition until it is replaced',
    run: () => {
      const leader = electAfter(0, [schedule('s', { isCron: true, everyMs: Number.NaN })]);
      assert.match(listCauses(leader).join(), /^schedulesLate: .* cannot evaluate .* 1 schedule$/);
      leader.write(schedule('s'));
      assert.deepEqual(listCauses(leader), []);
    },
  },
  {
    title: 'unattended BullMQ schedulers get their next jobs in few entries',
    run: () => {
      const ids = listIds(600);
      const leader = new ScheduleLeader();
      leader.write(...ids.map(scheduleBullJob));
      const jobIds = ids.map(id => `q:repeat:${id}:2000`);
      leader.write({ op: 'jobs.steer', action: 'cancel', ids: jobIds });
      leader.wait(5 * secondMs);
      assert.deepEqual(
        leader.entries.map(({ length }) => length),
        [jobsPerRoundMax, 100],
      );
      assert.equal(leader.countJobs('q'), 1200);
    },
  },
  {
    title: 'a BullMQ scheduler that the leader cannot evaluate is a condition until it is replaced',
    run: () => {
      const valid = scheduleBullJob('s');
      assert.ok(valid.op === 'bullmq.schedule');
      const timing = { ...valid.timing, everyMs: undefined, pattern: 'unknown' };
      const leader = new ScheduleLeader();
      leader.write({ ...valid, timing, nextAtMs: 3000 });
      leader.write({ op: 'jobs.steer', action: 'cancel', ids: ['q:repeat:s:3000'] });
      leader.wait(secondMs);
      assert.match(listCauses(leader).join(), /^schedulesLate: .* cannot evaluate .* 1 schedule$/);
      leader.write(valid);
      leader.wait(secondMs);
      assert.deepEqual(listCauses(leader), []);
    },
  },
];
