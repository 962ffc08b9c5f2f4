import assert from 'node:assert/strict';
import { view } from '../../../src/consensus/index.ts';
import type { MonotonicMs } from '../../../src/consensus/state/types.ts';
import { checkAdmission, getIdempotencyMetrics } from '../../../src/host/core/admission.ts';
import type { HostContext } from '../../../src/host/core/host-context.ts';
import { jobs } from '../../../src/machines/jobs/machine.ts';
import { type Command, encodeCommand } from '../../../src/machines/runtime/command.ts';
import {
  applyEntry,
  createReplicatedState,
  stateLimits,
} from '../../../src/machines/runtime/replicated-state.ts';
import { bytesPerRecord } from '../../../src/machines/runtime/retries/idempotency-table.ts';
import { makeLeader, ofType, replica, stepAt } from '../../consensus/fixtures.ts';
import type { Case } from '../../fixtures/cases.ts';

const minute = 60_000;
/** Size of an idempotency record that holds the result of an empty transaction. */
const recordBytes = bytesPerRecord + 3;
type Transact = Extract<Command, { type: 'transact' }>;

const transaction = { compare: [], success: [], failure: [] };
const put = (sequence: number, key: string | undefined, session: number): Transact => {
  const idempotency = key === undefined ? undefined : { key, fingerprint: key };
  const items = [{ sequence, idempotency, transaction }];
  return { type: 'transact', session, ackedBelow: sequence, items };
};

export const admissionCases: readonly Case[] = [
  {
    title: 'a full idempotency store rejects only new keys, and only until a record can be evicted',
    run: () => {
      const server = replica();
      const limits = { retentionMinMs: minute, lifetimeMs: 10 * minute, maxBytes: 2 * recordBytes };
      const state = createReplicatedState({ ...stateLimits, idempotency: limits });
      let nowMs = 1000;
      const host = { view: () => view(server), now: () => nowMs as MonotonicMs };
      const context = { host, applyLoop: { state } } as unknown as HostContext;
      makeLeader(server, nowMs);
      const run = (command: Command): void => {
        const proposals = [{ id: 1, payload: encodeCommand(command) }];
        const effects = stepAt(server, nowMs, {
          type: 'propose',
          proposals,
          wallMs: 1e12 as never,
        });
        for (const { entries } of ofType(effects, 'append')) {
          for (const entry of entries) applyEntry(state, entry);
        }
      };
      run({ type: 'openSession', nonce: 'n' });
      const session = state.appliedIndex;
      run(put(1, 'a', session));
      const commands = ['a', 'new', undefined, 'newer'].map(name => put(9, name, session));
      const rejectedIndexes = () => checkAdmission(context, commands)?.indexes;
      assert.equal(rejectedIndexes(), undefined);
      run(put(2, 'b', session));
      assert.deepEqual(rejectedIndexes(), [1, 3]);
      assert.deepEqual(getIdempotencyMetrics(context), {
        idempotencyKeys: 2,
        idempotencyBytes: 2 * recordBytes,
        idempotencyWindowMs: 10 * minute,
      });
      // Log time advances even without writes.
      nowMs += minute - 1;
      assert.deepEqual(rejectedIndexes(), [1, 3]);
      nowMs += 1;
      assert.equal(rejectedIndexes(), undefined);
      run(put(3, 'c', session));
      assert.equal(getIdempotencyMetrics(context).idempotencyWindowMs, minute);
    },
  },
  {
    title:
      'commands that need a higher feature level are retryable while the level is being raised, and rejected while a member runs an older release',
    run: () => {
      const state = createReplicatedState();
      let outdated: readonly string[] = ['n2'];
      const host = {
        now: () => 0,
        view: () => ({ role: 'leader', membersBelow: () => outdated, stamp: () => undefined }),
      };
      const context = { host, applyLoop: { state } } as unknown as HostContext;
      const release = { type: 'release', id: 'j-1', token: 1 } as const;
      const success = [{ op: 'jobs.settle', words: [release] } as const];
      const items = [
        { sequence: 1, idempotency: undefined, transaction: { ...transaction, success } },
      ];
      const command: Transact = { type: 'transact', session: 1, ackedBelow: 1, items };
      assert.equal(checkAdmission(context, [command])?.reason, 'level');
      assert.match(
        checkAdmission(context, [command])?.detail ?? '',
        /members do not support feature level.*: n2$/,
      );
      outdated = [];
      assert.equal(checkAdmission(context, [command])?.reason, 'raising');
      state.level = jobs.since;
      assert.equal(checkAdmission(context, [command]), undefined);
    },
  },
];
