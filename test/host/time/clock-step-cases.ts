import assert from 'node:assert/strict';
import { logTimeNow } from '../../../src/host/core/log-time.ts';
import type { JobsState } from '../../../src/machines/jobs/state.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import type { SchedulesState } from '../../../src/machines/schedules/machine.ts';
import type { Recurrence } from '../../../src/machines/schedules/schedule.ts';
import type { Case } from '../../fixtures/cases.ts';
import { addJob, claimJob, findJob, grantLease, hasLease, jobFields } from './operations.ts';
import { ScriptedCluster } from './scripted-cluster.ts';

const hourMs = 3_600_000;
/** In the simulator, every cron pattern fires every 100 ms. */
const cron: Recurrence = { type: 'cron', pattern: '* * * * *', timezone: 'UTC' };

const putSchedule = (timing: Recurrence): Operation => ({
  ...{ op: 'schedules.put', id: 's', timing, queue: 'q', ...jobFields },
  ...{ missed: 'all', overlap: 'allow' },
});

const countJobs = ({ state }: ScriptedCluster): number =>
  (state.states['jobs'] as JobsState).table.size;

const getSchedule = ({ state }: ScriptedCluster) =>
  (state.states['schedules'] as SchedulesState).schedules.get('s');

const listConditions = ({ servers }: ScriptedCluster): string[] =>
  servers.flatMap(({ process }) => process?.host.conditions.list().map(one => one.cause) ?? []);

function assertNear(actual: number, expected: number, tolerance: number): void {
  assert.ok(Math.abs(actual - expected) <= tolerance, `got ${actual}, expected about ${expected}`);
}

/** Returns a cluster whose servers all have the same wall clock. */
async function startSynchronized(): Promise<ScriptedCluster> {
  const cluster = await ScriptedCluster.start();
  const { wallMs } = cluster;
  for (const server of cluster.servers)
    server.setWallClock(wallMs - (server.process?.host.host.wallNow() ?? 0));
  await cluster.wait(8000);
  return cluster;
}

const casesForStep = (direction: string, stepMs: number): readonly Case[] => [
  {
    title: `dates on all servers follow when the clock of an idle leader steps ${direction}`,
    run: async () => {
      const cluster = await ScriptedCluster.start();
      cluster.leader.setWallClock(stepMs);
      await cluster.wait(500);
      for (const { process } of cluster.servers)
        assertNear(process?.host.applyLoop.state.clock.wallMs ?? 0, cluster.wallMs, 500);
      await cluster.write(addJob('dated', { startsAtMs: cluster.wallMs + 2000 }));
      const isReady = () => findJob(cluster, 'dated')?.state === 'ready';
      assertNear(await cluster.wait(10_000, isReady), 2000, 100);
    },
  },
  {
    title: `leases, job leases and delays keep their length when the clock steps ${direction}`,
    run: async () => {
      const cluster = await ScriptedCluster.start();
      const lease = await grantLease(cluster, 5000);
      await cluster.write(addJob('late', { delayMs: 5000 }), addJob('a'), claimJob('a', 5000));
      const observe = () => [
        hasLease(cluster, lease),
        findJob(cluster, 'a')?.state === 'claimed',
        findJob(cluster, 'late')?.state !== 'ready',
      ];
      await cluster.wait(1000);
      cluster.leader.setWallClock(stepMs);
      await cluster.wait(3900);
      assert.deepEqual(observe(), [true, true, true]);
      await cluster.wait(200);
      assert.deepEqual(observe(), [false, false, false]);
    },
  },
  {
    title: `the leader’s log time stays exact while a step ${direction} is being replicated`,
    run: async () => {
      const cluster = await ScriptedCluster.start();
      const readOffsetMs = () => logTimeNow(cluster.process.host) - cluster.nowMs;
      const offsetMs = readOffsetMs();
      cluster.leader.setWallClock(stepMs);
      await cluster.wait(500, () => Math.abs(readOffsetMs() - offsetMs) > 3);
      assertNear(readOffsetMs(), offsetMs, 3);
    },
  },
  {
    title: `an interval schedule keeps its pace when the clock steps ${direction}`,
    run: async () => {
      const cluster = await ScriptedCluster.start();
      await cluster.write(putSchedule({ type: 'every', everyMs: 1000 }));
      await cluster.wait(2950);
      cluster.leader.setWallClock(stepMs);
      await cluster.wait(3550);
      assert.equal(countJobs(cluster), 6);
    },
  },
];

export const clockStepCases: readonly Case[] = [
  ...casesForStep('forward', 2 * hourMs),
  ...casesForStep('back', -2 * hourMs),
  {
    title: 'a job waits for its date after a step back, and starts once a step forward passes it',
    run: async () => {
      const cluster = await ScriptedCluster.start();
      await cluster.write(addJob('dated', { startsAtMs: cluster.wallMs + 2000 }));
      cluster.leader.setWallClock(-hourMs);
      await cluster.wait(5000);
      assert.notEqual(findJob(cluster, 'dated')?.state, 'ready');
      cluster.leader.setWallClock(hourMs);
      await cluster.wait(500);
      assert.equal(findJob(cluster, 'dated')?.state, 'ready');
    },
  },
  {
    title: 'a cron schedule fires once for all the times that a step forward jumps over',
    run: async () => {
      const cluster = await ScriptedCluster.start();
      await cluster.write(putSchedule(cron));
      await cluster.wait(1000);
      cluster.leader.setWallClock(hourMs);
      await cluster.wait(1000);
      assertNear(countJobs(cluster), 21, 2);
    },
  },
  {
    title: 'a cron schedule does not fire again for the times that a step back repeats',
    run: async () => {
      const cluster = await ScriptedCluster.start();
      await cluster.write(putSchedule(cron));
      await cluster.wait(3000);
      cluster.leader.setWallClock(-2000);
      await cluster.wait(3000);
      assertNear(countJobs(cluster), 40, 1);
    },
  },
  {
    title: 'a cron schedule that has never fired returns to the current time after a step back',
    run: async () => {
      const cluster = await ScriptedCluster.start();
      cluster.leader.setWallClock(-hourMs);
      await cluster.write(putSchedule(cron));
      await cluster.wait(1000);
      assertNear(getSchedule(cluster)?.throughMs ?? 0, cluster.wallMs, 200);
    },
  },
  {
    title: 'dates and interval schedules follow a new leader whose clock is behind',
    run: async () => {
      const cluster = await startSynchronized();
      const transfer = async (): Promise<void> => {
        cluster.leader.setWallClock(hourMs);
        await cluster.wait(500);
        cluster.leader.transferLeadership();
        await cluster.wait(1000);
      };
      await transfer();
      assertNear(cluster.state.clock.wallMs, cluster.wallMs, 1000);
      cluster.leader.setWallClock(hourMs);
      await cluster.write(putSchedule({ type: 'every', everyMs: 1000 }));
      await transfer();
      await cluster.wait(3000);
      assertNear(countJobs(cluster), 4, 1);
    },
  },
  {
    title: 'a server reports that its clock differs from the others until it is corrected',
    run: async () => {
      const cluster = await startSynchronized();
      assert.deepEqual(listConditions(cluster), []);
      const { leader } = cluster;
      for (const [stepMs, text] of [
        [5000, '5 s ahead of'],
        [-3 * hourMs - 5000, '3 h behind'],
      ] as const) {
        leader.setWallClock(stepMs);
        await cluster.wait(8000);
        assert.equal(listConditions(cluster).length, 1);
        assert.match(listConditions(cluster).join(), new RegExp(`of ${leader.id} is ${text} `));
      }
      leader.setWallClock(3 * hourMs);
      await cluster.wait(8000);
      assert.deepEqual(listConditions(cluster), []);
    },
  },
  {
    title: 'a server that was paused does not take late gossip for clock skew',
    run: async () => {
      const cluster = await startSynchronized();
      cluster.stall(4000);
      await cluster.wait(12_000, () => listConditions(cluster).length > 0);
      assert.deepEqual(listConditions(cluster), []);
    },
  },
];
