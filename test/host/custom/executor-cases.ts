import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { customLimits } from '../../../src/machines/custom/limits.ts';
import { attributeCommand } from '../../../src/machines/runtime/access/attribution.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import { addEffects } from '../../../src/machines/runtime/encoding/effects-envelope.ts';
import type { Condition, Operation } from '../../../src/machines/runtime/registry.ts';
import type { Case } from '../../fixtures/cases.ts';
import { incrementKey, putKey, transactCommand, txn } from '../../fixtures/commands.ts';
import { readTransactions } from '../../fixtures/read-transactions.ts';
import { call } from '../../machines/custom/machine-log.ts';
import { type Account, add, start } from './account-machine.ts';
import { isolationCases } from './isolation-cases.ts';
import { versionCases } from './version-cases.ts';

/** The increment of a word aborts the transaction after its call has succeeded. */
const addAndAbort = (amount: number) => ({ success: [call('add', amount), incrementKey('word')] });
const aborted = 'notANumber';
const key = encodeUtf8('flag');
const isFlagAbsent = {
  on: 'keys.version',
  start: key,
  end: `${key}\0`,
  is: '=',
  number: 0,
} as Condition;

const commandCases: readonly Case[] = [
  {
    title: 'commands pipeline, run once, and reach a follower that has no code',
    run: () => {
      const { leader, counter, getResults } = start();
      leader.send(add(1), add(-5), add(2));
      leader.send(add(3));
      assert.equal(counter.runs, 4);
      leader.commit(2);
      assert.deepEqual(getResults(), ['1', 'machineFailed - overdrawn', '3', '6']);
      assert.deepEqual([counter.runs, leader.follower.json], [4, '{"total":6}']);
    },
  },
  {
    title: 'results and errors that follow an aborted transaction are computed again, in order',
    run: () => {
      const { leader, getResults } = start();
      leader.send(addAndAbort(100), add(-50), add(1));
      leader.send(add(2));
      leader.commit(1);
      leader.send(add(4));
      leader.commit();
      assert.deepEqual(getResults(), [aborted, 'machineFailed - overdrawn', '1', '3', '7']);
    },
  },
  {
    title: 'an error that depends on an aborted transaction does not reach the caller',
    run: () => {
      const { leader, getResults } = start();
      leader.send(add(10), addAndAbort(-10), add(-5));
      leader.commit();
      assert.deepEqual(getResults(), ['10', aborted, '5']);
    },
  },
  {
    title: 'a transaction that takes its other branch runs the commands of that branch',
    run: () => {
      const { leader, getResults } = start();
      const branches = { success: [call('add', 100)], failure: [call('add', 1)] };
      leader.send(
        { success: [putKey('flag', '')] },
        { compare: [isFlagAbsent], ...branches },
        add(2),
      );
      leader.commit();
      assert.deepEqual(getResults(), ['done', '1', '3']);
      leader.send({ compare: [isFlagAbsent], ...branches });
      leader.commit(1);
      assert.equal(getResults()[3], '4');
    },
  },
  {
    title: 'a stale transaction changes no key, and a retry gets the first result',
    run: () => {
      const { leader, counter, getResults } = start();
      const command = leader.send(addAndAbort(1), { success: [incrementKey('n'), call('add', 2)] });
      leader.resend(command);
      leader.commit();
      const runs = counter.runs;
      leader.resend(command);
      const items = command.items.map(item => ({ ...item, sequence: item.sequence + 2 }));
      leader.resend({ ...command, items });
      leader.commit();
      assert.deepEqual([getResults(), leader.log.value('n')], [[aborted, '2', aborted, '2'], '1']);
      assert.equal(counter.runs, runs);
    },
  },
  {
    title: 'transactions that all abort waste a bounded amount of work',
    run: () => {
      const { leader, counter, getResults } = start();
      leader.send(...Array.from({ length: 100 }, () => addAndAbort(1)), add(1));
      leader.commit();
      assert.deepEqual(getResults(), [...Array(100).fill(aborted), '1']);
      assert.ok(counter.runs < 400, `${counter.runs} runs`);
    },
  },
  {
    title: 'a new leader runs no command until it has applied the earlier entries',
    run: () => {
      const { leader, counter, getResults } = start();
      leader.appliedTerm = 0;
      leader.send(add(1), { success: [putKey('other', 'v')] });
      leader.commit();
      assert.deepEqual([counter.runs, leader.log.value('other')], [0, 'v']);
      leader.appliedTerm = 1;
      leader.advance(10);
      leader.send({});
      leader.commit();
      assert.equal(getResults()[0], '1');
    },
  },
  {
    title: 'a waiting transaction keeps its caller, and survives a refused proposal',
    run: () => {
      const { leader } = start();
      leader.sliceLength = 1;
      const principal = { kind: 'token', id: '0123456789abcdef' } as const;
      const { session } = leader.log;
      const items = [8, 9].map(sequence => ({
        sequence,
        idempotency: undefined,
        transaction: txn(call('add', 1)),
        principal,
      }));
      const command = { type: 'transact', session, ackedBelow: 0, items } as const;
      const attribution = { owner: 'ann', principals: [principal, principal] };
      leader.resend(command, attributeCommand(encodeCommand(command), attribution));
      leader.refusal = 'overloaded';
      leader.advance(10, 0);
      leader.refusal = undefined;
      leader.commit(1);
      const [second] = leader.listUncommitted();
      assert.ok(second?.type === 'transact');
      assert.deepEqual([second.owner, second.items], ['ann', items.slice(1)]);
    },
  },
  {
    title: 'a full queue of calls refuses more',
    run: () => {
      const { leader } = start();
      leader.appliedTerm = 0;
      for (let n = 0; n < 10; n += 1) leader.send(...Array(1000).fill(add(1)));
      assert.equal(leader.resend(leader.send(add(1)))?.type, 'refused');
    },
  },
  {
    title: 'a command sees the index of its entry and the wall clock of the leader',
    run: () => {
      const where = (_: object, __: unknown, context: object) => context;
      const { leader, getResults } = start({ commands: { where } });
      leader.append({ type: 'tick', idempotencyMaxBytes: undefined, operations: [] });
      leader.send({ success: [call('where')] });
      leader.commit();
      const { appliedIndex: index } = leader.log.state;
      assert.deepEqual(JSON.parse(getResults()[0] ?? ''), { nowMs: 0, wallMs: 5000, index });
    },
  },
  {
    title: 'a client cannot submit effects or a state',
    run: () => {
      const encodeCall = (operation: Operation) =>
        encodeCommand(transactCommand({ session: 1, sequence: 1 }, txn(operation)));
      const effects = { time: { nowMs: 0, wallMs: 0 }, transactions: [undefined] };
      assert.throws(
        () => readTransactions([addEffects(encodeCall(call('add')), effects)]),
        /only the leader/,
      );
      const patch = { fromStamp: undefined, toStamp: 1, stagedCount: 0, lastPart: '[0,{}]' };
      for (const operation of [
        { op: 'custom.install', machine: 'test', version: 2, ...patch },
        { op: 'custom.stage', position: 0, part: '[' },
      ] as const) {
        assert.throws(() => readTransactions([encodeCall(operation)]), /only the leader/);
      }
    },
  },
];

const limitCases: readonly Case[] = [
  {
    title: 'the retries of an endless query do not run for ten seconds, unlike other inputs',
    run: async () => {
      let runs = 0;
      const read = (_: Account, isEndless: boolean): number => {
        for (runs += 1; isEndless;);
        return runs;
      };
      const { leader } = start({ queries: { read } });
      leader.limits.callMs = 200;
      const calls = [true, true, true, false].map(isEndless => leader.query('read', isEndless));
      const answers = (await Promise.all(calls)).map(answer => answer.split(' ', 2).join(' '));
      assert.deepEqual(answers, [...Array(3).fill('machineFailed timeLimit'), '2']);
      leader.advance(10_000);
      await leader.query('read', true);
      assert.equal(runs, 3);
    },
  },
  {
    title: 'an endless command fails alone, with its name, and undoes its transaction',
    run: () => {
      const spin = (state: Account) => {
        for (;;) state.total += 1;
      };
      const { leader, getResults } = start({ commands: { spin } });
      leader.limits.callMs = 300;
      leader.send(add(1), { success: [call('add', 10), call('spin')] }, add(2));
      leader.limits.callMs = 10_000;
      leader.commit();
      const [first, stopped = '', last] = getResults();
      assert.match(
        stopped,
        /^machineFailed timeLimit the command "spin" of the state machine "test" .* 300 ms/,
      );
      assert.deepEqual([first, last], ['1', '3']);
      assert.match(leader.manager.listProblems().join(), /stopped the command "spin"/);
      leader.advance(60_000);
      assert.deepEqual(leader.manager.listProblems(), []);
    },
  },
  {
    title: 'after a slow call, commands and queries wait while other writes proceed',
    run: async () => {
      const slow = (): void => {
        leader.nowMs += 240;
      };
      const { leader, counter, getResults } = start({
        commands: { slow },
        queries: { read: () => ++counter.runs },
      });
      leader.send({ success: [call('slow')] });
      leader.send(add(1), { success: [putKey('other', 'v')] });
      const query = leader.query('read');
      leader.commit();
      leader.advance(70);
      await setImmediate();
      assert.deepEqual([counter.runs, leader.log.value('other')], [0, 'v']);
      leader.advance(20);
      await setImmediate();
      leader.commit();
      assert.deepEqual([await query, counter.runs, getResults()[1]], ['2', 2, '1']);
    },
  },
  {
    title: 'the event loop turns between 300 slow calls, even if other work uses up the pause',
    run: async () => {
      const turnsOfCalls: number[] = [];
      const slow = (): void => {
        turnsOfCalls.push(leader.turnCount);
        leader.nowMs += 240;
      };
      const { leader } = start({ commands: { slow }, queries: { slow } });
      leader.sliceLength = 1;
      for (let count = 0; count < 150; count += 1) {
        leader.send({ success: [call('slow')] });
        void leader.query('slow');
        leader.nowMs += 100;
      }
      leader.commit();
      assert.equal(turnsOfCalls.length, 1);
      // Fewer queries run, because the others reach their deadline.
      await leader.settle(() => leader.results.length === 151, 100);
      assert.equal(new Set(turnsOfCalls).size, turnsOfCalls.length);
    },
  },
  {
    title: 'a transaction whose changes are too large fails alone',
    run: () => {
      const write = (state: Account, letter: string) => {
        state.text = letter.repeat(0.6 * customLimits.changeBytes);
      };
      const { leader, getResults } = start({ commands: { write } });
      leader.send({ success: [call('write', 'a'), call('write', 'b')] }, add(1));
      leader.commit();
      assert.match(
        getResults()[0] ?? '',
        /^machineFailed changeTooLarge the command "write" of the state machine "test"/,
      );
      assert.equal(leader.follower.json, '{"total":1}');
    },
  },
  {
    title: 'a stack overflow fails the command on every replica',
    run: () => {
      const dive = (): number => dive() + 1;
      const { leader, getResults } = start({ commands: { dive } });
      leader.send({ success: [call('dive'), putKey('other', 'v')] });
      leader.commit();
      assert.match(getResults()[0] ?? '', /^machineFailed - Maximum call stack/);
    },
  },
];

export const executorCases: readonly Case[] = [
  ...commandCases,
  ...limitCases,
  ...versionCases,
  ...isolationCases,
];
