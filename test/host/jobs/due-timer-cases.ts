import assert from 'node:assert/strict';
import type { NewJob } from '../../../src/machines/jobs/add.ts';
import type { Case } from '../../fixtures/cases.ts';
import { newJob } from '../../fixtures/commands.ts';
import { claimRequest, createLeader } from './fake-leader.ts';

const job = newJob('due');

type Leader = ReturnType<typeof createLeader>;

function addJobs({ propose, commit }: Leader, ...jobs: NewJob[]): void {
  propose({ op: 'jobs.add', jobs });
  commit();
}

/** Each leaves a job that the next entry makes ready. */
const causes: Record<string, (leader: Leader) => void> = {
  'whose prerequisite is done': leader => {
    addJobs(
      leader,
      { ...job, name: 'first' },
      { ...job, after: { ids: ['first'], ifDead: 'wait' } },
    );
    leader.open().claim(claimRequest('holder'));
    leader.commit();
    leader.complete('holder');
    leader.commit();
  },
  'whose delay has passed': leader => {
    addJobs(leader, { ...job, delayMs: 500 });
    leader.world.nowMs += 500;
  },
  'whose date has come': leader => {
    addJobs(leader, { ...job, startsAtMs: leader.world.nowMs + 500 });
    leader.world.nowMs += 500;
  },
};

/** Sends a claim that does not wait, and returns the responses from then on. */
function claimAtOnce({ open, responses }: Leader, queue = 'q'): readonly string[] {
  responses.length = 0;
  const connection = open();
  connection.claim({ ...claimRequest('a'), queues: [queue] });
  connection.stopWaiting('a');
  return responses;
}

/** The fake leader has no ticker. */
function tick({ append, commit }: Leader): void {
  append({ type: 'tick', idempotencyMaxBytes: undefined, operations: [] });
  commit();
}

export const dueTimerCases: readonly Case[] = [
  ...Object.entries(causes).map(([cause, arrange]) => ({
    title: `a claim that does not wait gets a job ${cause}`,
    run: () => {
      const leader = createLeader();
      arrange(leader);
      const responses = claimAtOnce(leader);
      tick(leader);
      assert.deepEqual(responses, ['a: due']);
    },
  })),
  {
    title: 'a claim that does not wait is answered at once before a timer is due',
    run: () => {
      const leader = createLeader();
      addJobs(leader, { ...job, delayMs: 500 });
      leader.world.nowMs += 499;
      assert.deepEqual(claimAtOnce(leader), ['a: nothing']);
    },
  },
  {
    title: 'a claim that does not wait outlasts only one entry of a backlog of timers',
    run: () => {
      const leader = createLeader();
      addJobs(leader, ...Array.from({ length: 3000 }, () => ({ ...job, delayMs: 500 })));
      leader.world.nowMs += 500;
      const responses = claimAtOnce(leader, 'other');
      leader.world.nowMs += 1;
      tick(leader);
      assert.deepEqual(responses, ['a: nothing']);
    },
  },
  {
    title: 'a claim does not await a due timer while the disk reserve is low',
    run: () => {
      const leader = createLeader();
      addJobs(leader, { ...job, delayMs: 500 });
      leader.world.nowMs += 500;
      leader.world.isDiskLow = true;
      assert.deepEqual(claimAtOnce(leader), ['a: nothing']);
    },
  },
];
