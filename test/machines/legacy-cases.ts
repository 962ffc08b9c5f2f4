import assert from 'node:assert/strict';
import { type JournalState, journalSlot } from '../../src/machines/journal/machine.ts';
import { lockKey } from '../../src/machines/kv/reserved.ts';
import { type KeysState, keysSlot, newestRevision } from '../../src/machines/kv/state.ts';
import { type LeasesState, leaseKey, leasesSlot } from '../../src/machines/leases/lease-table.ts';
import { encodeCommand } from '../../src/machines/runtime/command.ts';
import {
  type OldGap,
  OldPlaces,
  oldAppend,
} from '../../src/machines/runtime/legacy/old-appends.ts';
import {
  applyEntry,
  createReplicatedState,
  type ReplicatedState,
  UnreadableEntry,
} from '../../src/machines/runtime/replicated-state.ts';
import { raisedState } from '../../src/machines/runtime/restored-state.ts';
import { captureState, StateBuilder } from '../../src/machines/runtime/snapshot-records.ts';
import type { Case } from '../fixtures/cases.ts';
import { type OldLog, oldLogs } from '../fixtures/old-logs.ts';

/*
 * All servers of a version 0.1 cluster must upgrade to the same state, whichever snapshot each
 * starts from. The fixture logs and snapshots were written by the legacy implementation.
 */

const raise = encodeCommand({ type: 'raiseLevel', level: 1 });
const raisedAt = (log: OldLog) => {
  const last = log.entries.at(-1);
  const { term, wallMs } = last ?? { term: 0, wallMs: 0 };
  return {
    ...{ index: log.entries.length + 1, term, wallMs: wallMs + 50 },
    ...{ kind: 'command' as const, payload: raise },
  };
};

/** Restores a legacy state from the snapshot at `index`. Index 0 gives an empty state. */
function restored(
  { entries, snapshots }: OldLog,
  index: number,
  gap: OldGap = { archive: { lastSeq: 0, throughIndex: 0 }, firstIndex: 1 },
): ReplicatedState {
  if (index === 0) return createReplicatedState();
  const builder = new StateBuilder();
  for (const record of snapshots.get(index) ?? []) builder.add(record);
  const state = builder.finish();
  const journal = state.old?.journal;
  if (journal === undefined) return state;
  const places = new OldPlaces(journal, gap);
  for (const entry of entries.slice((places.fromIndex ?? index + 1) - 1, index)) places.add(entry);
  if (places.fromIndex !== undefined) places.finish();
  return state;
}

function upgradedFrom(log: OldLog, index: number): ReplicatedState {
  const state = restored(log, index);
  for (const entry of log.entries.slice(index)) applyEntry(state, entry);
  applyEntry(state, raisedAt(log));
  return state;
}

const journalIn = (state: ReplicatedState): JournalState =>
  state.states[journalSlot.name] as JournalState;

const textOf = (state: ReplicatedState): string =>
  Buffer.concat([...captureState(state)]).toString('base64');

/** Returns the legacy contents and log time at the point of the upgrade. */
function beforeUpgrade(log: OldLog) {
  const before = restored(log, log.entries.length).old;
  if (before === undefined) throw new Error('the fixture has no snapshot at its last entry');
  const { term, wallMs } = raisedAt(log);
  const { clock, contents } = before;
  return { contents, nowMs: clock.nowMs + (clock.term === term ? wallMs - clock.wallMs : 0) };
}

const keysIn = (state: ReplicatedState): KeysState => state.states[keysSlot.name] as KeysState;
const grantedIn = (state: ReplicatedState): LeasesState['granted'] =>
  (state.states[leasesSlot.name] as LeasesState).granted;

/** Encodes a command in the format of version 0.1. */
function oldPayload(header: object, data = ''): Buffer {
  const json = Buffer.from(JSON.stringify(header));
  const length = Buffer.alloc(4);
  length.writeUInt32BE(json.length);
  return Buffer.concat([length, json, Buffer.from(data)]);
}

export const legacyCases: readonly Case[] = [
  {
    title: 'a legacy server upgrades to the same state from any snapshot',
    play: () => {
      for (const log of oldLogs()) {
        const whole = upgradedFrom(log, 0);
        assert.equal(whole.old, undefined);
        assert.equal(whole.level, 1);
        for (const index of log.snapshots.keys()) {
          assert.equal(
            textOf(upgradedFrom(log, index)),
            textOf(whole),
            `a snapshot of entry ${index}`,
          );
        }
      }
    },
  },
  {
    title: 'an upgraded state round-trips through a current snapshot',
    play: () => {
      for (const log of oldLogs()) {
        const state = upgradedFrom(log, 0);
        const builder = new StateBuilder();
        for (const record of captureState(state)) builder.add(record);
        assert.equal(textOf(builder.finish()), textOf(state));
      }
    },
  },
  {
    title: 'the upgrade preserves the values, versions, revisions and remaining TTLs of keys',
    play: () => {
      for (const log of oldLogs()) {
        const state = upgradedFrom(log, 0);
        const { contents, nowMs } = beforeUpgrade(log);
        for (const [key, { expiresAtMs, ...old }] of contents.keys.entries()) {
          const record = keysIn(state).keys.get(key.startsWith('\0') ? `\u0001${key}` : key);
          assert.equal(record === undefined, (expiresAtMs ?? nowMs + 1) <= nowMs);
          if (record === undefined) continue;
          assert.deepEqual({ ...record, ...old }, record);
          const left = expiresAtMs === undefined ? undefined : expiresAtMs - nowMs;
          assert.equal(grantedIn(state).get(leaseKey(record.lease))?.ttlMs, left);
        }
        assert.equal(newestRevision(keysIn(state)), log.entries.length + 1);
      }
    },
  },
  {
    title: 'the upgrade preserves the holders, tokens and remaining TTLs of locks',
    play: () => {
      for (const log of oldLogs()) {
        const state = upgradedFrom(log, 0);
        const { contents, nowMs } = beforeUpgrade(log);
        for (const [name, { holder, token, expiresAtMs }] of contents.locks.entries()) {
          const record = keysIn(state).keys.get(lockKey(name));
          assert.equal(record === undefined, expiresAtMs <= nowMs);
          if (record === undefined) continue;
          assert.equal(record.value, Buffer.from(holder).toString('latin1'));
          assert.equal(record.token, token);
          assert.equal(grantedIn(state).get(leaseKey(record.lease))?.ttlMs, expiresAtMs - nowMs);
        }
        assert.equal(state.token, log.entries.length + 1 + grantedIn(state).size);
      }
    },
  },
  {
    title: 'the upgrade preserves the log position of every journal entry',
    play: () => {
      for (const log of oldLogs()) {
        const { places, lastSeq, byBatchId } = journalIn(upgradedFrom(log, 0));
        let next = 1;
        for (const { first, index, isOfFailure } of places.capture()) {
          assert.equal(first, next);
          const append = oldAppend(log.entries[index - 1]?.payload ?? Buffer.of(), isOfFailure);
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
    play: () => {
      for (const log of oldLogs()) {
        const { places, lastSeq: newest } = journalIn(upgradedFrom(log, 0));
        const all = [...places.capture()];
        for (const index of log.snapshots.keys()) {
          for (let throughIndex = 0; throughIndex <= index; throughIndex += 3) {
            const next = all.find(place => place.index > throughIndex);
            const lastSeq = next === undefined ? newest : next.first - 1;
            const state = restored(log, index, {
              archive: { lastSeq, throughIndex },
              firstIndex: 1,
            });
            const expected = all.filter(
              place => place.index > throughIndex && place.index <= index,
            );
            assert.deepEqual([...(state.old?.journal.places.capture() ?? [])], expected);
          }
        }
      }
    },
  },
  {
    title: 'a legacy entry is rejected after an entry in the current format',
    play: () => {
      const [log] = oldLogs();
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
    play: () => {
      const [log] = oldLogs();
      if (log === undefined) throw new Error('no legacy log fixture was found');
      const state = restored(log, 40);
      const index = log.entries.length + 1;
      const at = { term: 99, wallMs: 1, kind: 'command' as const };
      const put = {
        ...{ op: 'keys.put', key: 'new', value: '1', type: 'text/plain' },
        ...{ ttlMs: undefined, lease: undefined, wantsPrevious: false },
      };
      const transaction = { compare: [], success: [put], failure: [] } as never;
      const items = [{ sequence: 1, idempotency: undefined, transaction }];
      const opened = encodeCommand({ type: 'openSession', nonce: 'n' });
      assert.deepEqual(applyEntry(state, { ...at, index: 41, payload: opened }), []);
      const outcomes = applyEntry(state, {
        ...{ ...at, index: 42 },
        payload: encodeCommand({ type: 'transact', session: 41, ackedBelow: 0, items }),
      });
      assert.equal(outcomes[0]?.hadEffect, false);
      assert.equal(outcomes[0]?.result.type, 'sessionExpired');
      for (const entry of log.entries.slice(40)) applyEntry(state, entry);
      applyEntry(state, raisedAt(log));
      assert.equal(state.appliedIndex, index);
      assert.equal(textOf(state), textOf(upgradedFrom(log, 0)));
    },
  },
  {
    title: 'a migrated idempotency key deduplicates requests with any fingerprint',
    play: () => {
      let total = 0;
      for (const log of oldLogs()) {
        const state = upgradedFrom(log, 0);
        const { uses } = state.idempotency;
        const known = restored(log, log.entries.length).old?.uses.byHash.size ?? 0;
        assert.equal(uses.size, known);
        total += known;
        for (const key of ['k0', 'k1', 'k2', 'k3', 'k4', 'k5']) {
          const use = uses.find(key, 'whatever it is used for');
          if (use === undefined) continue;
          assert.ok(use.isSame);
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
    title: 'a batch ID that was used twice has one row after the upgrade',
    play: () => {
      const frame = { session: 1, ackedBelow: 0 };
      const put = { kind: 'put', batchId: 'again', count: 1, ...frame };
      const state = createReplicatedState();
      const payloads = [
        oldPayload({ kind: 'openSession', nonce: 'n' }),
        oldPayload({ ...put, sequence: 1 }, '[{"a":1}]'),
        oldPayload({ ...put, sequence: 2 }, '[{"a":2}]'),
        raise,
      ];
      for (const [place, payload] of payloads.entries()) {
        applyEntry(state, { index: place + 1, term: 1, wallMs: place, kind: 'command', payload });
      }
      const { byBatchId, lastSeq } = journalIn(state);
      assert.equal(lastSeq, 2);
      assert.equal(byBatchId.size, 1);
      const { first, index } = byBatchId.get('again') ?? {};
      assert.deepEqual([first, index], [2, 3]);
    },
  },
  {
    title: 'a legacy lock keeps its first token when the holder acquires it again',
    play: () => {
      const acquire = { op: 'acquire', lock: 'l', holder: 'x', ttlMs: 1000 };
      const frame = { session: 1, ackedBelow: 0, compare: [], success: [acquire], failure: [] };
      const state = createReplicatedState();
      const payloads = [
        oldPayload({ kind: 'openSession', nonce: 'n' }),
        oldPayload({ kind: 'transact', sequence: 1, ...frame }),
        oldPayload({ kind: 'transact', sequence: 2, ...frame }),
        raise,
      ];
      for (const [place, payload] of payloads.entries()) {
        applyEntry(state, { index: place + 1, term: 1, wallMs: place, kind: 'command', payload });
      }
      assert.equal(keysIn(state).keys.get(lockKey('l'))?.token, 2);
    },
  },
  {
    title: 'restoring a legacy backup upgrades it and advances its revisions and tokens',
    play: () => {
      const [log] = oldLogs();
      if (log === undefined) throw new Error('no legacy log fixture was found');
      const floor = 1e12;
      const state = raisedState(restored(log, log.entries.length), floor);
      assert.equal(state.level, 1);
      assert.equal(state.old, undefined);
      assert.equal(newestRevision(state.states[keysSlot.name] as KeysState), floor);
      assert.ok(state.token >= floor);
      assert.doesNotThrow(() => textOf(state));
    },
  },
];
