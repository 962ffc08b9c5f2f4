import assert from 'node:assert/strict';
import { featureLevels, servedLevelMin } from '../../../src/common/feature-levels.ts';
import { view } from '../../../src/consensus/index.ts';
import type { MonotonicMs } from '../../../src/consensus/state/types.ts';
import { checkAdmission, getIdempotencyMetrics } from '../../../src/host/core/admission.ts';
import type { HostContext } from '../../../src/host/core/host-context.ts';
import { bytesPerRecord } from '../../../src/machines/contract/idempotency-table.ts';
import { type Command, encodeCommand } from '../../../src/machines/runtime/command.ts';
import {
  applyEntry,
  createReplicatedState,
  stateLimits,
} from '../../../src/machines/runtime/replicated-state.ts';
import { makeLeader, ofType, replica, stepAt } from '../../consensus/fixtures.ts';
import type { Case } from '../../fixtures/cases.ts';
import { transactCommand, txn } from '../../fixtures/commands.ts';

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
      state.level = servedLevelMin;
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
    title: 'a transaction above the feature level is refused alone, for good only if a member lags',
    run: () => {
      const state = { ...createReplicatedState(), level: featureLevels.backupKinds - 1 };
      let outdated: readonly string[] = ['n2'];
      const host = {
        now: () => 0,
        view: () => ({ role: 'leader', membersBelow: () => outdated, stamp: () => undefined }),
      };
      const context = { host, applyLoop: { state } } as unknown as HostContext;
      const record = { op: 'auth.recordBackupKind', kind: 'follow', maxAgeMs: undefined } as const;
      const commands = [txn(), txn(record)].map(
        (item, sequence) => transactCommand({ session: 1, sequence }, item) as Transact,
      );
      const { reason, indexes, detail = '' } = checkAdmission(context, commands) ?? {};
      assert.deepEqual([reason, indexes], ['level', [1]]);
      assert.match(detail, /members do not support feature level.*: n2$/);
      outdated = [];
      assert.equal(checkAdmission(context, commands)?.reason, 'raising');
      state.level += 1;
      assert.equal(checkAdmission(context, commands), undefined);
    },
  },
];
