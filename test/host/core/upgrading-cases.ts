import assert from 'node:assert/strict';
import { checkAdmission } from '../../../src/host/core/admission.ts';
import { ExpiryTicker } from '../../../src/host/expiry.ts';
import { hasLegacyData, indexLegacyJournal } from '../../../src/host/journal/legacy-journal.ts';
import { QueryExecutor } from '../../../src/host/queries.ts';
import { defaultJobsMaxBytes } from '../../../src/machines/jobs/state.ts';
import { keyRange } from '../../../src/machines/kv/key-range.ts';
import { defaultHistoryLimits } from '../../../src/machines/kv/state.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import { StateBuilder } from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import {
  applyEntry,
  createReplicatedState,
  type ReplicatedState,
  upgradeIfLegacy,
} from '../../../src/machines/runtime/replicated-state.ts';
import type { Case } from '../../fixtures/cases.ts';
import { transactCommand, txn } from '../../fixtures/commands.ts';
import { loadOldLogs, type OldLog } from '../../fixtures/old-logs.ts';

type Entries = OldLog['entries'];

const timers = { yieldToEventLoop: () => Promise.resolve() } as never;
const openSession = encodeCommand({ type: 'openSession', nonce: 'n' });
const createEntry = (index: number, payload: Uint8Array | undefined): Entries[number] => ({
  ...{ index, term: 1, wallMs: index },
  kind: payload === undefined ? 'noop' : 'command',
  payload: payload ?? Buffer.of(),
});

/** Creates a fake log that is compacted up to the first of `entries`. */
const createLog = (entries: Entries) => ({
  firstIndex: entries[0]?.index ?? 1,
  lastIndex: entries.at(-1)?.index ?? 0,
  read: ({ fromIndex, throughIndex }: { fromIndex: number; throughIndex: number }) =>
    entries.filter(({ index }) => index >= fromIndex && index <= throughIndex).slice(0, 2),
});

const isLegacy = (state: ReplicatedState, entries: Entries): Promise<boolean> =>
  hasLegacyData({ state, log: createLog(entries) as never, timers });

function firstLegacyLog(): OldLog {
  const [log] = loadOldLogs();
  assert.ok(log);
  return log;
}

/** Loads a snapshot written by version 0.1, and returns the state and the remaining entries. */
function loadLegacySnapshot(
  { entries, snapshots }: OldLog,
  from = [...snapshots.keys()].at(-1) ?? 0,
) {
  const builder = new StateBuilder();
  for (const record of snapshots.get(from) ?? []) builder.add(record);
  const state = builder.finish();
  return { state, from, rest: entries.slice(from) };
}

/** Creates a fake leader that records its proposals. `outdated` lists the members still on 0.1. */
function createLeader(state: ReplicatedState, outdated: readonly string[]) {
  const proposedPayloads: Uint8Array[] = [];
  let advance = (): void => undefined;
  const context = {
    applyLoop: { state },
    host: {
      now: () => 1000,
      view: () => ({
        ...{ role: 'leader', term: 99, identity: { commandLevel: 1 } },
        ...{ membersBelow: () => outdated, stamp: () => undefined },
      }),
    },
    counters: { localReads: 0 },
    requests: {
      whenApplied: (_: number, __: number, callback: (isApplied: boolean) => void) =>
        callback(true),
      onAdvance: (run: () => void) => {
        advance = run;
        return () => undefined;
      },
      propose: (payloads: readonly Uint8Array[]) => proposedPayloads.push(...payloads),
    },
    timers: { after: () => () => undefined },
  };
  return { context: context as never, proposed: proposedPayloads, advance: () => advance() };
}

const local = { consistency: 'local', maxStalenessMs: 0, minIndex: 0 } as const;

export const upgradingCases: readonly Case[] = [
  {
    title:
      'a data directory from release 0.1 is recognized by its snapshot or by the first command after the snapshot',
    run: async () => {
      const log = firstLegacyLog();
      assert.equal(await isLegacy(loadLegacySnapshot(log).state, []), true);
      assert.equal(await isLegacy(createReplicatedState(), log.entries), true);
      const noops = [1, 2, 3, 4, 5].map(index => createEntry(index, undefined));
      const legacyPayload = log.entries.find(({ kind }) => kind === 'command')?.payload;
      assert.equal(
        await isLegacy(createReplicatedState(), [...noops, createEntry(6, legacyPayload)]),
        true,
      );
      assert.equal(await isLegacy(createReplicatedState(), noops), false);
      assert.equal(
        await isLegacy(createReplicatedState(), [...noops, createEntry(6, openSession)]),
        false,
      );
      const state = createReplicatedState();
      applyEntry(state, createEntry(1, openSession));
      assert.equal(await isLegacy(state, [createEntry(2, undefined)]), false);
    },
  },
  {
    title:
      'until all members are upgraded, reads and writes fail with an error that lists the outdated members',
    run: async () => {
      const { state } = loadLegacySnapshot(firstLegacyLog());
      const { context } = createLeader(state, ['n1', 'n2']);
      const command = transactCommand({ session: 1, sequence: 1 }, txn());
      const rejection = checkAdmission(context, [command] as never);
      assert.deepEqual(rejection?.indexes, [0]);
      assert.match(rejection?.detail ?? '', /n1, n2/);
      const query = keyRange({ limit: 1 });
      const { answer } = await new QueryExecutor(context as never).run('keys.range', query, local);
      assert.equal(answer, undefined);
      upgradeIfLegacy(state);
      assert.equal(checkAdmission(context, [command] as never), undefined);
      const resultAfterUpgrade = await new QueryExecutor(context as never).run(
        'keys.range',
        query,
        local,
      );
      assert.ok(resultAfterUpgrade.answer);
    },
  },
  {
    title: 'the leader proposes no expiry commands until state from release 0.1 is upgraded',
    run: () => {
      const { state } = loadLegacySnapshot(firstLegacyLog());
      const { context, proposed: proposedPayloads, advance } = createLeader(state, []);
      const settings = {
        idempotencyMaxBytes: 1,
        history: defaultHistoryLimits,
        jobsMaxBytes: defaultJobsMaxBytes,
      };
      new ExpiryTicker(context, settings).start();
      advance();
      assert.equal(proposedPayloads.length, 0);
      upgradeIfLegacy(state);
      advance();
      assert.equal(proposedPayloads.length, 1);
    },
  },
  {
    title:
      'after loading a snapshot from release 0.1, journal entries that were never archived are found in the Raft log',
    run: async () => {
      const { entries, snapshots } = firstLegacyLog();
      for (const from of snapshots.keys()) {
        const { state } = loadLegacySnapshot({ entries, snapshots }, from);
        const replayedState = createReplicatedState();
        for (const entry of entries.slice(0, from)) applyEntry(replayedState, entry);
        const archive = { lastSeq: 0, throughIndex: 0 };
        await indexLegacyJournal({ state, log: createLog(entries) as never, archive, timers });
        const [actual, expected] = [state, replayedState].map(each => [
          ...(each.legacy?.journal.places.capture() ?? []),
        ]);
        assert.deepEqual(actual, expected);
      }
    },
  },
];
