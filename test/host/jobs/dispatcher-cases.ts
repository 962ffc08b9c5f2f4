import assert from 'node:assert/strict';
import type { Case } from '../../fixtures/cases.ts';
import { addJobOperation } from '../../fixtures/commands.ts';
import { dueTimerCases } from './due-timer-cases.ts';
import { claimRequest, createLeader } from './fake-leader.ts';
import { sharedEntryCases } from './shared-entry-cases.ts';

/** Worker `a` holds the first of these jobs. Its next claim, `b`, announces the result. */
function announceSettle(...payloads: string[]) {
  const leader = createLeader();
  const connection = leader.open();
  leader.add(...payloads);
  connection.claim(claimRequest('a'));
  leader.commit();
  leader.rounds.length = 0;
  connection.claim(claimRequest('b'), { settleFollows: true });
  return { connection, ...leader };
}

export const jobDispatcherCases: readonly Case[] = [
  ...sharedEntryCases,
  ...dueTimerCases,
  {
    title: 'a claim that announces a settle shares one replication round with it',
    run: () => {
      const { complete, commit, wait, rounds, responses } = announceSettle('1', '2', '3');
      complete('a');
      commit();
      wait(5);
      assert.deepEqual({ rounds, responses }, { rounds: [1], responses: ['a: 1', 'b: 2'] });
    },
  },
  {
    title: 'a claim gets its jobs if the announced settle never arrives, even if it does not wait',
    run: () => {
      const { connection, commit, wait, responses } = announceSettle('1', '2');
      connection.stopWaiting('b');
      wait(5);
      commit();
      assert.deepEqual(responses, ['a: 1', 'b: 2']);
    },
  },
  {
    title: 'a claim that announces a settle writes no entry until a job is ready',
    run: () => {
      const { complete, add, commit, rounds, responses } = announceSettle('1');
      complete('a');
      commit();
      add('2');
      commit();
      assert.deepEqual({ rounds, responses }, { rounds: [1, 1], responses: ['a: 1', 'b: 2'] });
    },
  },
  {
    title: 'idle workers cause no log writes, and a new job is added and claimed in the same entry',
    run: () => {
      const { open, add, commit, log, responses } = createLeader();
      const connection = open();
      for (const id of ['a', 'b', 'c']) connection.claim(claimRequest(id));
      assert.equal(log.length, 2);
      add('1');
      assert.equal(log.length, 3);
      commit();
      assert.deepEqual(responses, ['a: 1']);
      assert.equal(log.length, 3);
    },
  },
  {
    title:
      'jobs are assigned to workers in arrival order, with several claims batched into one log entry',
    run: () => {
      const { open, add, commit, claims, responses } = createLeader();
      add('1', '2', '3');
      const connection = open();
      connection.claim(claimRequest('a'));
      connection.claim(claimRequest('b'));
      connection.claim(claimRequest('c'));
      connection.claim(claimRequest('d'));
      commit();
      assert.deepEqual(responses, ['a: 1', 'b: 2', 'c: 3']);
      assert.equal(claims(), 2, 'requests that arrive during the first claim share the second');
    },
  },
  {
    title: 'no second claim is proposed for jobs whose claim is in flight',
    run: () => {
      const { open, add, commit, claims, append, log } = createLeader();
      add('1');
      commit();
      const connection = open();
      connection.claim(claimRequest('a'));
      connection.claim(claimRequest('b'));
      connection.claim(claimRequest('c'));
      assert.equal(claims(), 1);
      append({ type: 'openSession', nonce: '' });
      commit();
      assert.equal(claims(), 1);
      assert.equal(log.length, 5);
    },
  },
  {
    title:
      'a claim request resent over another connection keeps its queue position and its claimed jobs',
    run: () => {
      const { open, add, commit, responses } = createLeader();
      const first = open('1');
      first.claim(claimRequest('a'));
      first.claim(claimRequest('b'));
      const second = open('2');
      second.claim(claimRequest('a'));
      add('x');
      commit();
      const third = open('3');
      third.claim(claimRequest('a'));
      commit();
      assert.deepEqual(responses, ['2a: x', '3a: x']);
    },
  },
  {
    title:
      'a job claim request that stops waiting is answered only after its in-flight claim is applied',
    run: () => {
      const { open, add, commit, responses } = createLeader();
      const connection = open();
      connection.claim(claimRequest('a'));
      connection.claim(claimRequest('b'));
      add('1');
      connection.stopWaiting('a');
      connection.stopWaiting('b');
      assert.deepEqual(responses, ['b: nothing']);
      commit();
      assert.deepEqual(responses, ['b: nothing', 'a: 1']);
    },
  },
  {
    title:
      'a new leader applies earlier job claims before it tells a worker that no jobs are available',
    run: () => {
      const { open, add, commit, responses, reelect, append } = createLeader();
      open().claim(claimRequest('a'));
      add('1');
      reelect();
      const connection = open();
      connection.claim(claimRequest('a'));
      connection.claim(claimRequest('b'));
      connection.stopWaiting('a');
      connection.stopWaiting('b');
      assert.deepEqual(responses, ['ended']);
      append({ type: 'openSession', nonce: '' });
      commit();
      assert.deepEqual(responses, ['ended', 'a: 1', 'b: nothing']);
    },
  },
  {
    title: 'claim requests keep their order and are retried after the leader rejects the proposal',
    run: () => {
      const { open, add, commit, responses, wait, world } = createLeader();
      add('1', '2');
      commit();
      world.isBusy = true;
      const connection = open();
      connection.claim(claimRequest('a'));
      connection.claim(claimRequest('b'));
      assert.deepEqual(responses, []);
      world.isBusy = false;
      wait(100);
      commit();
      assert.deepEqual(responses, ['a: 1', 'b: 2']);
    },
  },
  {
    title: 'jobs already delivered to a worker stay claimed when the worker’s connection breaks',
    run: () => {
      const { open, add, commit, responses, wait } = createLeader();
      const connection = open();
      connection.claim(claimRequest('a'));
      add('1');
      commit();
      connection.close();
      open().claim(claimRequest('b'));
      wait(20_000);
      commit();
      open('again ').claim(claimRequest('a'));
      assert.deepEqual(responses, ['a: 1', 'again a: 1']);
    },
  },
  {
    title:
      'a request sent to a deposed leader does not release jobs claimed through the next leader',
    run: () => {
      const { open, add, commit, responses, reelect, append, claims } = createLeader();
      const connection = open();
      reelect();
      connection.claim(claimRequest('a'));
      append({
        ...{ type: 'tick', idempotencyMaxBytes: undefined },
        operations: [addJobOperation('1'), { op: 'jobs.claim', takers: [claimRequest('a')] }],
      });
      commit();
      add('2');
      commit();
      const otherClient = open();
      otherClient.claim(claimRequest('b', 2));
      commit();
      assert.deepEqual(responses, ['ended', 'b: 2']);
      assert.equal(claims(), 1);
    },
  },
  {
    title: 'a claim request resent after a reconnect does not receive jobs that are being released',
    run: () => {
      const { open, add, commit, responses } = createLeader();
      const connection = open();
      connection.claim(claimRequest('a'));
      add('1');
      connection.close();
      // Commit the entry with the add and the claim. The release stays in flight.
      commit(1);
      const reconnected = open('again ');
      reconnected.claim(claimRequest('b'));
      reconnected.claim(claimRequest('a'));
      assert.deepEqual(responses, []);
      commit();
      assert.deepEqual(responses, ['again b: 1']);
    },
  },
  {
    title: 'a resent claim that does not wait gets the jobs of its lost attempt',
    run: () => {
      const { open, add, commit, responses } = createLeader();
      const connection = open();
      connection.claim(claimRequest('a'));
      add('1');
      connection.close();
      commit(1);
      const reconnected = open('again ');
      reconnected.claim(claimRequest('a'));
      reconnected.stopWaiting('a');
      commit();
      assert.deepEqual(responses, ['again a: 1']);
    },
  },
  {
    title: 'a claim that does not wait gets a ready job although its first proposal is refused',
    run: () => {
      const { open, add, commit, responses, wait, world } = createLeader();
      add('1');
      commit();
      world.isBusy = true;
      const connection = open();
      connection.claim(claimRequest('a'));
      connection.stopWaiting('a');
      wait(100);
      world.isBusy = false;
      wait(100);
      commit();
      assert.deepEqual(responses, ['a: 1']);
    },
  },
  {
    title: 'jobs claimed for a closed connection are released immediately and keep their order',
    run: () => {
      const { open, add, commit, responses } = createLeader();
      const connection = open();
      connection.claim(claimRequest('a'));
      add('1');
      add('2');
      connection.close();
      commit();
      const otherClient = open();
      otherClient.claim(claimRequest('b', 2));
      commit();
      assert.deepEqual(responses, ['b: 1,2']);
    },
  },
];
