import assert from 'node:assert/strict';
import { getJobId } from '../../../src/machines/jobs/job.ts';
import type { JobsState } from '../../../src/machines/jobs/state.ts';
import { decodeCommand } from '../../../src/machines/runtime/command.ts';
import { formatCommand } from '../../../src/machines/runtime/encoding/command-text.ts';
import type { Case } from '../../fixtures/cases.ts';
import { newJob } from '../../fixtures/commands.ts';
import { readTransactions } from '../../fixtures/read-transactions.ts';
import { claimRequest, createLeader } from './fake-leader.ts';

const job = newJob('1');

/** A leader with these jobs, the first of which the request `0` holds. */
function startWorker(...payloads: string[]) {
  const leader = createLeader();
  const connection = leader.open();
  leader.add(...payloads);
  connection.claim(claimRequest('0'));
  leader.commit();
  leader.rounds.length = 0;
  /** Sends one message with the results of request `step - 1` and a claim that does not wait. */
  const settleAndClaim = (step: number): void => {
    leader.dispatcher.batch(() => {
      connection.claim(claimRequest(`${step}`));
      connection.stopWaiting(`${step}`);
      leader.complete(`${step - 1}`);
    });
  };
  return { ...leader, connection, settleAndClaim };
}

/** `rounds` has one element for each replication round: its number of entries. */
export const sharedEntryCases: readonly Case[] = [
  {
    title: 'a result and the next claim take one entry, one round and no timer',
    run: () => {
      const leader = startWorker('1', '2', '3');
      for (const step of [1, 2, 3]) {
        leader.settleAndClaim(step);
        leader.commit();
      }
      assert.deepEqual(leader.responses, ['0: 1', '1: 2', '2: 3', '3: nothing']);
      assert.deepEqual(leader.rounds, [1, 1, 1]);
      assert.equal(leader.timerCount(), 0);
    },
  },
  {
    title: 'adding a job for a waiting worker takes one entry and one round',
    run: () => {
      const { open, add, commit, rounds, responses } = createLeader();
      open().claim(claimRequest('a'));
      add('1');
      commit();
      assert.deepEqual({ rounds, responses }, { rounds: [1], responses: ['a: 1'] });
    },
  },
  {
    title: 'a claim that only announces a settle shares its entry',
    run: () => {
      const leader = startWorker('1', '2');
      leader.connection.claim(claimRequest('1'), { settleFollows: true });
      leader.complete('0');
      leader.commit();
      assert.deepEqual([leader.rounds, leader.responses], [[1], ['0: 1', '1: 2']]);
    },
  },
  {
    title: 'a claim that travels with a refused write gets its jobs in an entry of its own',
    run: () => {
      const { dispatcher, connection, commit, responses } = startWorker('1', '2');
      dispatcher.batch(() => {
        connection.claim(claimRequest('1'));
        connection.stopWaiting('1');
      });
      commit();
      assert.deepEqual(responses, ['0: 1', '1: 2']);
    },
  },
  {
    title: 'a result that frees a slot of a limited queue passes it to the oldest waiting request',
    run: () => {
      const leader = startWorker('1', '2');
      const settings = { concurrency: 1 } as never;
      leader.propose({ op: 'jobs.configure', queue: 'q', settings, unset: [] });
      leader.commit();
      leader.connection.claim(claimRequest('older'));
      leader.settleAndClaim(1);
      leader.commit();
      assert.deepEqual(leader.responses, ['0: 1', '1: nothing', 'older: 2']);
      assert.deepEqual(leader.rounds, [1, 1]);
    },
  },
  {
    title: 'any operation that makes a job ready carries the claim of a waiting worker',
    run: () => {
      const { open, propose, commit, state, rounds, responses } = createLeader();
      open().claim(claimRequest('a'));
      propose({ op: 'jobs.add', jobs: [{ ...job, name: 'later', delayMs: 60_000 }] });
      commit();
      const added = (state.states['jobs'] as JobsState).table.find('later');
      assert.ok(added !== undefined);
      propose({ op: 'jobs.steer', action: 'promote', ids: [getJobId(added)] });
      commit();
      assert.deepEqual({ rounds, responses }, { rounds: [1, 1], responses: ['a: 1'] });
    },
  },
  {
    title: 'claims inside an entry in flight do not delay the claims for other jobs',
    run: () => {
      const { open, add, propose, commit, rounds } = createLeader();
      add('1', '2');
      commit();
      const connection = open();
      connection.claim({ ...claimRequest('other'), queues: ['other'] });
      propose({ op: 'jobs.add', jobs: [{ ...job, queue: 'other' }] });
      connection.claim(claimRequest('a'));
      assert.deepEqual(rounds, [2, 1, 1]);
    },
  },
  {
    title: 'no claim is proposed for a job that a claim inside an entry in flight will take',
    run: () => {
      const leader = startWorker('1', '2');
      leader.settleAndClaim(1);
      leader.connection.claim(claimRequest('later'));
      leader.commit();
      assert.deepEqual([leader.rounds, leader.responses], [[1], ['0: 1', '1: 2']]);
    },
  },
  {
    title: 'no claim joins an entry while the disk reserve is low',
    run: () => {
      const { open, add, commit, world, responses } = createLeader();
      world.isDiskLow = true;
      open().claim(claimRequest('a'));
      add('1');
      commit();
      assert.deepEqual(responses, []);
    },
  },
  {
    title:
      'the text log shows the claims inside an entry, and a client cannot submit such an entry',
    run: () => {
      const { open, add, log } = createLeader();
      open().claim(claimRequest('a'));
      add('1');
      const payload = log.at(-1)?.payload as Uint8Array;
      assert.match(formatCommand(decodeCommand(payload))[1] ?? '', /^JOBS CLAIM .worker a.$/);
      assert.throws(() => readTransactions([payload]), /only the leader may add/);
    },
  },
];
