import assert from 'node:assert/strict';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import { scheduler } from '../../../src/common/scheduling/scheduler.ts';
import { mebibyte } from '../../../src/common/types.ts';
import {
  unappliedMaxRows,
  WriteScheduler,
  waitingMaxBytes,
} from '../../../src/host/core/write-scheduler.ts';
import { UnappliedEnds } from '../../../src/host/leases/unapplied-ends.ts';
import {
  decodeCommand,
  encodeCommand,
  type TransactCommand,
} from '../../../src/machines/runtime/command.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { createReplicatedState } from '../../../src/machines/runtime/replicated-state.ts';
import { proposeInTurn } from '../../../src/server/rpc/writes/propose-writes.ts';
import type { PutEntriesReply } from '../../../src/transport/generated/gossipraft/PutEntriesReply.ts';
import type { Case } from '../../fixtures/cases.ts';
import { putKey, transactCommand, txn } from '../../fixtures/commands.ts';
import { newJob } from '../../fixtures/state-fillers.ts';

const addJobs = (count: number): Operation => ({
  op: 'jobs.add',
  jobs: Array.from({ length: count }, (_, index) => newJob(`job-${index}`)),
});
const [cheap, large] = [putKey('key', 'value'), addJobs(unappliedMaxRows)];

/** A leader whose log applies only on request. `proposed` lists the names of the proposed messages. */
function createLeader(quorumRoundTripMs = 0, maxCost?: number) {
  const state = { ...createReplicatedState(), level: supportedFeatureLevel };
  const view = {
    role: 'leader',
    identity: { id: 'n0' },
    quorumRoundTripMs,
    listFullDisks: () => [],
    stamp: () => 0,
  };
  const world = {
    nowMs: 0,
    proposed: [] as string[],
    replies: new Map<string, PutEntriesReply>(),
    isClosed: false,
  };
  const listeners = { advanced: () => {}, deposed: () => {} };
  const timers = new Set<{ readonly atMs: number; readonly run: () => void }>();
  const names: string[] = [];
  const host = {
    host: { view: () => view, now: () => world.nowMs, wallNow: () => world.nowMs },
    applyLoop: { state },
    clock: { monotonicNow: () => world.nowMs },
    timers: {
      yieldToEventLoop: nextTurn,
      after: (delayMs: number, run: () => void) => {
        const timer = { atMs: world.nowMs + delayMs, run };
        timers.add(timer);
        return () => timers.delete(timer);
      },
    },
    requests: {
      onAdvance: (advanced: () => void) => Object.assign(listeners, { advanced }),
      onDeposed: (deposed: () => void) => Object.assign(listeners, { deposed }),
      propose: ([payload]: [Uint8Array], callback: (result: object) => void) => {
        const { session } = decodeCommand(payload) as TransactCommand;
        const index = world.proposed.push(names[session] ?? '');
        callback({ type: 'appended', position: { term: 1, index } });
      },
    },
    unappliedEnds: new UnappliedEnds(),
    executor: { findCalls: () => [] },
    dispatcher: { takeClaims: () => [] },
  };
  const writes = new WriteScheduler(host as never, maxCost);
  /** `name` is the caller, optionally followed by a space and a label. */
  const send = (name: string, operations: readonly Operation[], turnWaitMs?: number): void => {
    const session = names.push(name) - 1;
    const commands = operations.map((operation, sequence) =>
      transactCommand({ session, sequence }, txn(operation)),
    );
    const message = {
      requestId: 1,
      refusalsOnly: true,
      turnWaitMs,
      receivedAtMs: 0,
      commands: commands.map(encodeCommand),
    };
    const refused = proposeInTurn(
      { ...host, writes } as never,
      message,
      commands as TransactCommand[],
      {
        write: reply => world.replies.set(name, reply),
        isClosed: () => world.isClosed,
        getAddress: () => name.split(' ')[0] ?? '',
        fail: error => assert.fail(String(error)),
      },
    );
    if (refused !== undefined) world.replies.set(name, { refused });
  };
  const settle = async (): Promise<void> => {
    for (let idleTurns = 0; idleTurns < 3; idleTurns = scheduler.isBusy ? 0 : idleTurns + 1)
      await nextTurn();
  };
  const apply = (): Promise<void> => {
    state.appliedIndex = world.proposed.length;
    listeners.advanced();
    return settle();
  };
  const pass = (durationMs: number): Promise<void> => {
    world.nowMs += durationMs;
    for (const { atMs, run } of [...timers]) if (atMs <= world.nowMs) run();
    return settle();
  };
  const depose = (): Promise<void> => {
    view.role = 'follower';
    listeners.deposed();
    return settle();
  };
  const getRefusal = (name: string) => {
    const { reason, transactions } = world.replies.get(name)?.refused ?? {};
    return [reason, transactions];
  };
  return { world, view, writes, send, apply, pass, depose, getRefusal };
}

export const proposeWriteCases: readonly Case[] = [
  {
    title:
      'expensive writes are proposed as earlier ones apply, callers take turns, and cheap ones pass',
    async run() {
      const { world, send, apply, pass } = createLeader();
      for (const name of ['a 1', 'a 2', 'a 3', 'a 4', 'b 1']) send(name, [large], 60_000);
      send('a cheap', [cheap], 0);
      await pass(0);
      assert.deepEqual(world.proposed, ['a 1', 'a cheap']);
      await apply();
      assert.deepEqual(world.proposed.slice(2), ['a 2']);
      for (let round = 0; round < 3; round += 1) await apply();
      assert.deepEqual(world.proposed.slice(3), ['b 1', 'a 3', 'a 4']);
    },
  },
  {
    title:
      'a message that may not wait is refused whole, and the refusal lists its expensive writes',
    run() {
      const { world, send, getRefusal } = createLeader();
      send('excess', [large, cheap, large, large], 0);
      assert.deepEqual(getRefusal('excess'), ['REFUSAL_OVERLOADED', [2, 3]]);
      send('fits', [large, cheap], 0);
      send('late', [cheap, addJobs(33), addJobs(32)], 0);
      assert.deepEqual(getRefusal('late'), ['REFUSAL_OVERLOADED', [1]]);
      assert.deepEqual(world.proposed, ['fits']);
    },
  },
  {
    title: 'a large value is expensive, but a job result of the same size does not wait',
    run() {
      const { world, send } = createLeader();
      const json = `"${'x'.repeat(60_000)}"`;
      send('bulk', [large], 0);
      send('value', [putKey('key', json)], 0);
      send('result', [{ op: 'jobs.finish', id: 'job', token: 1, result: json } as Operation], 0);
      assert.deepEqual(world.proposed, ['bulk', 'result']);
    },
  },
  {
    title:
      'a waiting write is reported, refused when its time is up, and never proposed afterwards',
    async run() {
      const { world, writes, send, apply, pass, getRefusal } = createLeader();
      send('first', [large], 0);
      send('importer', [large], 3000);
      send('old', [addJobs(100)]);
      await pass(2000);
      assert.equal(
        writes.listConditions()[0]?.cause,
        'n0 is delaying 2 expensive writes, mainly jobs.add from importer',
      );
      await pass(8000);
      assert.deepEqual(getRefusal('importer'), ['REFUSAL_OVERLOADED', [0]]);
      assert.deepEqual(
        getRefusal('old'),
        ['REFUSAL_OVERLOADED', []],
        'a client of 0.5.0 sends it again',
      );
      await apply();
      assert.deepEqual([world.proposed, writes.listConditions()], [['first'], []]);
    },
  },
  {
    title:
      'a deposed leader redirects its waiting writes, and starts its next term with a full budget',
    async run() {
      const { world, view, send, depose, getRefusal } = createLeader();
      send('first', [large], 0);
      send('waiting', [large], 3000);
      await depose();
      assert.equal(getRefusal('waiting')[0], 'REFUSAL_NOT_LEADER');
      view.role = 'leader';
      send('next', [large], 0);
      assert.deepEqual(world.proposed, ['first', 'next']);
    },
  },
  {
    title: 'the writes of a closed stream give up their turn',
    async run() {
      const { world, send, apply } = createLeader();
      for (const name of ['first', 'abandoned']) send(name, [large], 3000);
      world.isClosed = true;
      await apply();
      send('next', [large], 0);
      assert.deepEqual(world.proposed, ['first', 'next']);
    },
  },
  {
    title: 'the waiting writes have a bounded size',
    async run() {
      const { world, send, depose, getRefusal } = createLeader();
      const put = putKey('key', 'x'.repeat(waitingMaxBytes / 2 - mebibyte));
      for (const name of ['proposed', 'first', 'second', 'third']) send(name, [put], 3000);
      assert.deepEqual([...world.replies.keys()], ['third']);
      assert.deepEqual(getRefusal('third'), ['REFUSAL_OVERLOADED', []]);
      await depose();
    },
  },
  {
    title: 'the cost limit refuses only a transaction above it that can be split',
    run() {
      const { world, send, getRefusal } = createLeader(0, 10);
      send('above', [cheap, addJobs(21)], 0);
      assert.deepEqual(getRefusal('above'), ['REFUSAL_TOO_LARGE', [1]]);
      assert.match(world.replies.get('above')?.refused?.detail ?? '', /21 .* 10; .* at least 3/);
      send('equal', [addJobs(10), addJobs(10)], 0);
      send('revocation', [{ op: 'leases.revoke', leases: new Array(11).fill(1) }], 0);
      assert.deepEqual(world.proposed, ['equal', 'revocation']);
    },
  },
  {
    title: 'a long round trip raises the budget, so that the link stays busy',
    run() {
      const { world, send } = createLeader(100);
      for (let count = 0; count < 10; count += 1) send('bulk', [large], 0);
      assert.equal(world.proposed.length, 5);
    },
  },
];
