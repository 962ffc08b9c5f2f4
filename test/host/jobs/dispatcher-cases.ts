import assert from 'node:assert/strict';
import { type Desk, JobDispatcher } from '../../../src/host/jobs/dispatcher.ts';
import type { JobsState } from '../../../src/machines/jobs/state.ts';
import {
  type Command,
  decodeCommand,
  encodeCommand,
} from '../../../src/machines/runtime/command.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import {
  applyEntry,
  createReplicatedState,
} from '../../../src/machines/runtime/replicated-state.ts';
import type { Case } from '../../fixtures/cases.ts';
import { addingJob, alone, only } from '../../fixtures/commands.ts';

type Entry = { readonly term: number; readonly payload: Uint8Array };

/** Creates a fake leader that commits on demand and records the responses sent to workers. */
function leader() {
  const state = createReplicatedState();
  const world = { term: 1, role: 'leader', isBusy: false };
  const log: Entry[] = [];
  const awaited = new Map<number, (isApplied: boolean) => void>();
  const told: string[] = [];
  let timers: { readonly afterMs: number; readonly run: () => void }[] = [];
  let advanced = (): void => undefined;
  let deposed = (): void => undefined;
  let sequence = 0;
  const position = (index: number) => ({ index, term: log[index - 1]?.term ?? 0 });
  const dispatcher = new JobDispatcher({
    applyLoop: { state },
    host: { view: () => ({ ...world, positionAt: position, stamp: () => 1000 }), now: () => 0 },
    requests: {
      onAdvance: (run: () => void) => {
        advanced = run;
      },
      onDeposed: (run: () => void) => {
        deposed = run;
      },
      propose: (payloads: readonly Uint8Array[], tell: (answer: object) => void) => {
        for (const payload of payloads) {
          if (!world.isBusy) log.push({ term: world.term, payload });
          const type = world.isBusy ? 'refused' : 'appended';
          tell({ type, position: position(log.length) });
        }
      },
      appliedAt: ({ index }: { index: number }, tell: (isApplied: boolean) => void) =>
        awaited.set(index, tell),
    },
    timers: {
      after: (afterMs: number, run: () => void) => {
        timers.push({ afterMs, run });
        return () => undefined;
      },
    },
  } as never);
  dispatcher.start();
  const append = (command: Command): void => {
    log.push({ term: world.term, payload: encodeCommand(command) });
  };
  const commit = (count = Number.POSITIVE_INFINITY): void => {
    const last = state.appliedIndex + count;
    while (state.appliedIndex < Math.min(last, log.length)) {
      const index = state.appliedIndex + 1;
      const { term, payload } = log[index - 1] as Entry;
      applyEntry(state, { index, term, wallMs: 1000, kind: 'command', payload });
      awaited.get(index)?.(true);
      advanced();
    }
  };
  append({ type: 'openSession', nonce: '' });
  append({ type: 'raiseLevel', level: 2 });
  commit();
  const transaction = (...operations: Operation[]): Command => {
    sequence += 1;
    return alone({ session: 1, sequence }, only(...operations));
  };
  return {
    ...{ world, log, told, append, commit },
    /** Opens a dispatcher connection. Its responses are recorded with `name` as a prefix. */
    open: (name = ''): Desk =>
      dispatcher.open({
        handed: id => {
          const jobs = (state.states['jobs'] as JobsState).table.claimed(id);
          told.push(`${name}${id}: ${jobs.map(({ payload }) => payload).join()}`);
        },
        empty: id => told.push(`${name}${id}: nothing`),
        ended: () => told.push(`${name}ended`),
      }),
    /** Proposes one add command per payload. */
    add(...payloads: string[]): void {
      const commands = payloads.map(payload => transaction(addingJob(payload)));
      dispatcher.propose(commands.map(encodeCommand), commands, () => undefined);
    },
    claims: (): number =>
      log.filter(({ payload }) => {
        const command = decodeCommand(payload);
        return command.type === 'tick' && command.operations[0]?.op === 'jobs.claim';
      }).length,
    /** Runs the timers whose delay is at most `ms`. */
    wait(ms: number): void {
      const due = timers.filter(({ afterMs }) => afterMs <= ms);
      timers = timers.filter(timer => !due.includes(timer));
      for (const { run } of due) run();
    },
    /** Simulates losing leadership and being re-elected in a later term. */
    loseLead(): void {
      deposed();
      world.term += 1;
    },
  };
}

const taker = (id: string, max = 1) => ({
  ...{ id, worker: `worker ${id}`, queues: ['q'], max, leaseMs: undefined },
});

export const jobDispatcherCases: readonly Case[] = [
  {
    title: 'waiting workers add no log entries, and a job is claimed in the batch that adds it',
    play: () => {
      const { open, add, commit, log, told } = leader();
      const desk = open();
      for (const id of ['a', 'b', 'c']) desk.want(taker(id));
      assert.equal(log.length, 2);
      add('1');
      assert.equal(log.length, 4);
      commit();
      assert.deepEqual(told, ['a: 1']);
      assert.equal(log.length, 4);
    },
  },
  {
    title: 'jobs are assigned in arrival order, with several claims per entry',
    play: () => {
      const { open, add, commit, claims, told } = leader();
      add('1', '2', '3');
      const desk = open();
      desk.want(taker('a'));
      desk.want(taker('b'));
      desk.want(taker('c'));
      desk.want(taker('d'));
      commit();
      assert.deepEqual(told, ['a: 1', 'b: 2', 'c: 3']);
      assert.equal(claims(), 2, 'requests that arrive during the first claim share the second');
    },
  },
  {
    title: 'no second claim is proposed for jobs whose claim is in flight',
    play: () => {
      const { open, add, commit, claims, append, log } = leader();
      add('1');
      commit();
      const desk = open();
      desk.want(taker('a'));
      desk.want(taker('b'));
      desk.want(taker('c'));
      assert.equal(claims(), 1);
      append({ type: 'openSession', nonce: '' });
      commit();
      assert.equal(claims(), 1);
      assert.equal(log.length, 5);
    },
  },
  {
    title: 'a request resent over another connection keeps its position and its jobs',
    play: () => {
      const { open, add, commit, told } = leader();
      const first = open('1');
      first.want(taker('a'));
      first.want(taker('b'));
      const second = open('2');
      second.want(taker('a'));
      add('x');
      commit();
      const third = open('3');
      third.want(taker('a'));
      commit();
      assert.deepEqual(told, ['2a: x', '3a: x']);
    },
  },
  {
    title:
      'a request that stops waiting gets its response only after its claim in flight is applied',
    play: () => {
      const { open, add, commit, told } = leader();
      const desk = open();
      desk.want(taker('a'));
      desk.want(taker('b'));
      add('1');
      desk.settle('a');
      desk.settle('b');
      assert.deepEqual(told, ['b: nothing']);
      commit();
      assert.deepEqual(told, ['b: nothing', 'a: 1']);
    },
  },
  {
    title: 'a new leader sends no empty response before it has applied earlier claims',
    play: () => {
      const { open, add, commit, told, loseLead, append } = leader();
      open().want(taker('a'));
      add('1');
      loseLead();
      const desk = open();
      desk.want(taker('a'));
      desk.want(taker('b'));
      desk.settle('a');
      desk.settle('b');
      assert.deepEqual(told, ['ended']);
      append({ type: 'openSession', nonce: '' });
      commit();
      assert.deepEqual(told, ['ended', 'a: 1', 'b: nothing']);
    },
  },
  {
    title: 'requests keep their order and are retried after the leader rejects the proposal',
    play: () => {
      const { open, add, commit, told, wait, world } = leader();
      add('1', '2');
      commit();
      world.isBusy = true;
      const desk = open();
      desk.want(taker('a'));
      desk.want(taker('b'));
      assert.deepEqual(told, []);
      world.isBusy = false;
      wait(100);
      commit();
      assert.deepEqual(told, ['a: 1', 'b: 2']);
    },
  },
  {
    title: 'jobs that were sent stay with their worker when its connection breaks',
    play: () => {
      const { open, add, commit, told, wait } = leader();
      const desk = open();
      desk.want(taker('a'));
      add('1');
      commit();
      desk.close();
      open().want(taker('b'));
      wait(20_000);
      commit();
      open('again ').want(taker('a'));
      assert.deepEqual(told, ['a: 1', 'again a: 1']);
    },
  },
  {
    title:
      'a request sent to a deposed leader does not release jobs claimed through the next leader',
    play: () => {
      const { open, add, commit, told, loseLead, append, claims } = leader();
      const desk = open();
      loseLead();
      desk.want(taker('a'));
      append({
        ...{ type: 'tick', idempotencyMaxBytes: undefined },
        operations: [addingJob('1'), { op: 'jobs.claim', takers: [taker('a')] }],
      });
      commit();
      add('2');
      commit();
      const other = open();
      other.want(taker('b', 2));
      commit();
      assert.deepEqual(told, ['ended', 'b: 2']);
      assert.equal(claims(), 1);
    },
  },
  {
    title: 'a request that reconnects while its jobs are being released does not receive them',
    play: () => {
      const { open, add, commit, told } = leader();
      const desk = open();
      desk.want(taker('a'));
      add('1');
      desk.close();
      // Commit the add and the claim. The release stays in flight.
      commit(2);
      const again = open('again ');
      again.want(taker('b'));
      again.want(taker('a'));
      assert.deepEqual(told, []);
      commit();
      assert.deepEqual(told, ['again b: 1']);
    },
  },
  {
    title: 'jobs claimed for a closed connection are released immediately and keep their order',
    play: () => {
      const { open, add, commit, told } = leader();
      const desk = open();
      desk.want(taker('a'));
      add('1');
      add('2');
      desk.close();
      commit();
      const other = open();
      other.want(taker('b', 2));
      commit();
      assert.deepEqual(told, ['b: 1,2']);
    },
  },
];
