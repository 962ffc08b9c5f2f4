import assert from 'node:assert/strict';
import { type JournalState, journalSlot } from '../../../../src/machines/journal/state.ts';
import { lockKey } from '../../../../src/machines/kv/reserved.ts';
import { type KeysState, keysSlot, newestRevision } from '../../../../src/machines/kv/state.ts';
import {
  type LeasesState,
  leaseKey,
  leasesSlot,
} from '../../../../src/machines/leases/lease-table.ts';
import { encodeCommand } from '../../../../src/machines/runtime/command.ts';
import {
  captureState,
  StateBuilder,
} from '../../../../src/machines/runtime/encoding/snapshot-records.ts';
import {
  decodeLegacyAppend,
  LegacyPositionScanner,
  type UnarchivedRange,
} from '../../../../src/machines/runtime/legacy/old-appends.ts';
import {
  applyEntry,
  createReplicatedState,
  type ReplicatedState,
  UnreadableEntry,
} from '../../../../src/machines/runtime/replicated-state.ts';
import { createRestoredState } from '../../../../src/machines/runtime/restored-state.ts';
import type { Case } from '../../../fixtures/cases.ts';
import { loadOldLogs, type OldLog } from '../../../fixtures/old-logs.ts';

/*
 * All servers of a version 0.1 cluster must upgrade to the same state, whichever snapshot each
 * starts from. The fixture logs and snapshots were written by the legacy implementation.
 */

const upgradeCommand = encodeCommand({ type: 'raiseLevel', level: 1 });
const createUpgradeEntry = (log: OldLog) => {
  const lastEntry = log.entries.at(-1);
  const { term, wallMs } = lastEntry ?? { term: 0, wallMs: 0 };
  return {
    ...{ index: log.entries.length + 1, term, wallMs: wallMs + 50 },
    ...{ kind: 'command' as const, payload: upgradeCommand },
  };
};

/** Restores a legacy state from the snapshot at `index`. Index 0 gives an empty state. */
function restoreSnapshot(
  { entries, snapshots }: OldLog,
  index: number,
  gap: UnarchivedRange = { archive: { lastSeq: 0, throughIndex: 0 }, firstIndex: 1 },
): ReplicatedState {
  if (index === 0) return createReplicatedState();
  const builder = new StateBuilder();
  for (const record of snapshots.get(index) ?? []) builder.add(record);
  const state = builder.finish();
  const journal = state.legacy?.journal;
  if (journal === undefined) return state;
  const positions = new LegacyPositionScanner(journal, gap);
  for (const entry of entries.slice((positions.fromIndex ?? index + 1) - 1, index))
    positions.add(entry);
  if (positions.fromIndex !== undefined) positions.finish();
  return state;
}

function upgradeFrom(log: OldLog, index: number): ReplicatedState {
  const state = restoreSnapshot(log, index);
  for (const entry of log.entries.slice(index)) applyEntry(state, entry);
  applyEntry(state, createUpgradeEntry(log));
  return state;
}

const getJournal = (state: ReplicatedState): JournalState =>
  state.states[journalSlot.name] as JournalState;

const serialize = (state: ReplicatedState): string =>
  Buffer.concat([...captureState(state)]).toString('base64');

/** Returns the legacy contents and log time at the point of the upgrade. */
function beforeUpgrade(log: OldLog) {
  const legacyState = restoreSnapshot(log, log.entries.length).legacy;
  if (legacyState === undefined) throw new Error('the fixture has no snapshot at its last entry');
  const { term, wallMs } = createUpgradeEntry(log);
  const { clock, contents } = legacyState;
  return { contents, nowMs: clock.nowMs + (clock.term === term ? wallMs - clock.wallMs : 0) };
}

const getKeys = (state: ReplicatedState): KeysState => state.states[keysSlot.name] as KeysState;
const getLeases = (state: ReplicatedState): LeasesState['granted'] =>
  (state.states[leasesSlot.name] as LeasesState).granted;

/** Encodes a command in the format of version 0.1. */
function encodeLegacyCommand(header: object, data = ''): Buffer {
  const json = Buffer.from(JSON.stringify(header));
  const length = Buffer.alloc(4);
  length.writeUInt32BE(json.length);
  return Buffer.concat([length, json, Buffer.from(data)]);
}

export const legacyCases: readonly Case[] = [
  {
    title:
      'upgrading a legacy state gives the same result regardless of which snapshot the server starts from',
    run: () => {
      for (const log of loadOldLogs()) {
        const fromFullLog = upgradeFrom(log, 0);
        assert.equal(fromFullLog.legacy, undefined);
        assert.equal(fromFullLog.level, 1);
        for (const index of log.snapshots.keys()) {
          assert.equal(
            serialize(upgradeFrom(log, index)),
            serialize(fromFullLog),
            `a snapshot of entry ${index}`,
          );
        }
      }
    },
  },
  {
    title:
      'a state upgraded from the legacy format round-trips through a snapshot in the current format',
    run: () => {
      for (const log of loadOldLogs()) {
        const state = upgradeFrom(log, 0);
        const builder = new StateBuilder();
        for (const record of captureState(state)) builder.add(record);
        assert.equal(serialize(builder.finish()), serialize(state));
      }
    },
  },
  {
    title:
      'upgrading a legacy state preserves the values, versions, revisions and remaining TTLs of keys',
    run: () => {
      for (const log of loadOldLogs()) {
        const state = upgradeFrom(log, 0);
        const { contents, nowMs } = beforeUpgrade(log);
        for (const [key, { expiresAtMs, ...old }] of contents.keys.entries()) {
          const record = getKeys(state).keys.get(key.startsWith('\0') ? `\u0001${key}` : key);
          assert.equal(record === undefined, (expiresAtMs ?? nowMs + 1) <= nowMs);
          if (record === undefined) continue;
          assert.deepEqual({ ...record, ...old }, record);
          const remainingMs = expiresAtMs === undefined ? undefined : expiresAtMs - nowMs;
          assert.equal(getLeases(state).get(leaseKey(record.lease))?.ttlMs, remainingMs);
        }
        assert.equal(newestRevision(getKeys(state)), log.entries.length + 1);
      }
    },
  },
  {
    title:
      'upgrading a legacy state preserves the holders, fencing tokens and remaining TTLs of locks',
    run: () => {
      for (const log of loadOldLogs()) {
        const state = upgradeFrom(log, 0);
        const { contents, nowMs } = beforeUpgrade(log);
        for (const [name, { holder, token, expiresAtMs }] of contents.locks.entries()) {
          const record = getKeys(state).keys.get(lockKey(name));
          assert.equal(record === undefined, expiresAtMs <= nowMs);
          if (record === undefined) continue;
          assert.equal(record.value, Buffer.from(holder).toString('latin1'));
          assert.equal(record.token, token);
          assert.equal(getLeases(state).get(leaseKey(record.lease))?.ttlMs, expiresAtMs - nowMs);
        }
        assert.equal(state.token, log.entries.length + 1 + getLeases(state).size);
      }
    },
  },
  {
    title: 'upgrading a legacy state preserves the log position of every journal entry',
    run: () => {
      for (const log of loadOldLogs()) {
        const { places: positions, lastSeq, byBatchId } = getJournal(upgradeFrom(log, 0));
        let next = 1;
        for (const { first, index, isOfFailure } of positions.capture()) {
          assert.equal(first, next);
          const append = decodeLegacyAppend(
            log.entries[index - 1]?.payload ?? Buffer.of(),
            isOfFailure,
          );
          next += append?.count ?? Number.NaN;
        }
        assert.equal(next, lastSeq + 1);
        assert.ok(byBatchId.size > 0);
      }
    },
  },
  {
    title:
      'positions of unarchived journal entries in a legacy snapshot are recovered from the log',
    run: () => {
      for (const log of loadOldLogs()) {
        const { places: positions, lastSeq: newest } = getJournal(upgradeFrom(log, 0));
        const allPositions = [...positions.capture()];
        for (const index of log.snapshots.keys()) {
          for (let throughIndex = 0; throughIndex <= index; throughIndex += 3) {
            const next = allPositions.find(position => position.index > throughIndex);
            const lastSeq = next === undefined ? newest : next.first - 1;
            const state = restoreSnapshot(log, index, {
              archive: { lastSeq, throughIndex },
              firstIndex: 1,
            });
            const expected = allPositions.filter(
              position => position.index > throughIndex && position.index <= index,
            );
            assert.deepEqual([...(state.legacy?.journal.places.capture() ?? [])], expected);
          }
        }
      }
    },
  },
  {
    title: 'a legacy entry is rejected after an entry in the current format',
    run: () => {
      const [log] = loadOldLogs();
      const old = log?.entries.find(({ kind }) => kind === 'command');
      if (old === undefined) throw new Error('the fixture log has no command');
      const state = createReplicatedState();
      const entry = { index: 1, term: 1, wallMs: 1, kind: 'command' as const };
      applyEntry(state, {
        ...entry,
        payload: encodeCommand({ type: 'openSession', nonce: 'n' }),
      });
      assert.throws(() => applyEntry(state, { ...old, index: 2 }), UnreadableEntry);
    },
  },
  {
    title: 'current-format commands have no effect on a legacy state',
    run: () => {
      const [log] = loadOldLogs();
      if (log === undefined) throw new Error('no legacy log fixture was found');
      const state = restoreSnapshot(log, 40);
      const index = log.entries.length + 1;
      const at = { term: 99, wallMs: 1, kind: 'command' as const };
      const put = {
        ...{ op: 'keys.put', key: 'new', value: '1', type: 'text/plain' },
        ...{ ttlMs: undefined, lease: undefined, wantsPrevious: false },
      };
      const transaction = { compare: [], success: [put], failure: [] } as never;
      const items = [{ sequence: 1, idempotency: undefined, transaction }];
      const openSessionCommand = encodeCommand({ type: 'openSession', nonce: 'n' });
      assert.deepEqual(applyEntry(state, { ...at, index: 41, payload: openSessionCommand }), []);
      const outcomes = applyEntry(state, {
        ...{ ...at, index: 42 },
        payload: encodeCommand({ type: 'transact', session: 41, ackedBelow: 0, items }),
      });
      assert.equal(outcomes[0]?.hadEffect, false);
      assert.equal(outcomes[0]?.result.type, 'sessionExpired');
      for (const entry of log.entries.slice(40)) applyEntry(state, entry);
      applyEntry(state, createUpgradeEntry(log));
      assert.equal(state.appliedIndex, index);
      assert.equal(serialize(state), serialize(upgradeFrom(log, 0)));
    },
  },
  {
    title:
      'an idempotency key migrated from a legacy state deduplicates requests regardless of their content',
    run: () => {
      let total = 0;
      for (const log of loadOldLogs()) {
        const state = upgradeFrom(log, 0);
        const { table } = state.idempotency;
        const legacyCount = restoreSnapshot(log, log.entries.length).legacy?.uses.byHash.size ?? 0;
        assert.equal(table.size, legacyCount);
        total += legacyCount;
        for (const key of ['k0', 'k1', 'k2', 'k3', 'k4', 'k5']) {
          const record = table.find(key, 'whatever it is used for');
          if (record === undefined) continue;
          assert.ok(record.isSame);
          const payload = encodeCommand({ type: 'openSession', nonce: 'n' });
          const index = state.appliedIndex + 1;
          const at = { index, term: 100, wallMs: 0, kind: 'command' as const };
          applyEntry(state, { ...at, payload });
          const append = {
            ...{ op: 'journal.append', batchId: 'again', count: 1, data: Buffer.from('[{}]') },
          };
          const transaction = { compare: [], success: [append], failure: [] } as never;
          const idempotency = { key, fingerprint: 'whatever it is used for' };
          const [outcome] = applyEntry(state, {
            ...{ ...at, index: index + 1 },
            payload: encodeCommand({
              ...{ type: 'transact', session: index, ackedBelow: 0 },
              items: [{ sequence: 1, idempotency, transaction }],
            }),
          });
          assert.equal(outcome?.result.type, 'remembered');
          assert.equal(outcome?.hadEffect, false);
        }
      }
      assert.ok(total > 0);
    },
  },
  {
    title:
      'a journal batch ID that occurs twice in a legacy state is stored once after the upgrade',
    run: () => {
      const sessionFields = { session: 1, ackedBelow: 0 };
      const put = { kind: 'put', batchId: 'again', count: 1, ...sessionFields };
      const state = createReplicatedState();
      const payloads = [
        encodeLegacyCommand({ kind: 'openSession', nonce: 'n' }),
        encodeLegacyCommand({ ...put, sequence: 1 }, '[{"a":1}]'),
        encodeLegacyCommand({ ...put, sequence: 2 }, '[{"a":2}]'),
        upgradeCommand,
      ];
      for (const [position, payload] of payloads.entries()) {
        applyEntry(state, {
          index: position + 1,
          term: 1,
          wallMs: position,
          kind: 'command',
          payload,
        });
      }
      const { byBatchId, lastSeq } = getJournal(state);
      assert.equal(lastSeq, 2);
      assert.equal(byBatchId.size, 1);
      const { first, index } = byBatchId.get('again') ?? {};
      assert.deepEqual([first, index], [2, 3]);
    },
  },
  {
    title: 'a legacy lock keeps its original fencing token when the holder acquires it again',
    run: () => {
      const acquire = { op: 'acquire', lock: 'l', holder: 'x', ttlMs: 1000 };
      const sessionFields = {
        session: 1,
        ackedBelow: 0,
        compare: [],
        success: [acquire],
        failure: [],
      };
      const state = createReplicatedState();
      const payloads = [
        encodeLegacyCommand({ kind: 'openSession', nonce: 'n' }),
        encodeLegacyCommand({ kind: 'transact', sequence: 1, ...sessionFields }),
        encodeLegacyCommand({ kind: 'transact', sequence: 2, ...sessionFields }),
        upgradeCommand,
      ];
      for (const [position, payload] of payloads.entries()) {
        applyEntry(state, {
          index: position + 1,
          term: 1,
          wallMs: position,
          kind: 'command',
          payload,
        });
      }
      assert.equal(getKeys(state).keys.get(lockKey('l'))?.token, 2);
    },
  },
  {
    title: 'restoring a legacy backup upgrades it and advances its revisions and tokens',
    run: () => {
      const [log] = loadOldLogs();
      if (log === undefined) throw new Error('no legacy log fixture was found');
      const baseIndex = 1e12;
      const state = createRestoredState(restoreSnapshot(log, log.entries.length), baseIndex);
      assert.equal(state.level, 1);
      assert.equal(state.legacy, undefined);
      assert.equal(newestRevision(state.states[keysSlot.name] as KeysState), baseIndex);
      assert.ok(state.token >= baseIndex);
      assert.doesNotThrow(() => serialize(state));
    },
  },
];
