import assert from 'node:assert/strict';
import { servedLevelMin } from '../../../src/common/feature-levels.ts';
import { checkAdmission } from '../../../src/host/core/admission.ts';
import { ApplyLoop } from '../../../src/host/core/apply-loop.ts';
import { startWhenServed } from '../../../src/host/core/background-task.ts';
import { PendingRequests } from '../../../src/host/core/pending-requests.ts';
import { Snapshotter } from '../../../src/host/core/snapshotter.ts';
import { isServed } from '../../../src/host/core/upgrading.ts';
import { indexLegacyJournal } from '../../../src/host/journal/legacy-journal.ts';
import { classifyStoredData } from '../../../src/host/journal/stored-data.ts';
import { QueryExecutor } from '../../../src/host/queries.ts';
import { keyRange } from '../../../src/machines/kv/key-range.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import { StateBuilder } from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import {
  applyEntry,
  createReplicatedState,
  type ReplicatedState,
} from '../../../src/machines/runtime/replicated-state.ts';
import type { Case } from '../../fixtures/cases.ts';
import { transactCommand, txn } from '../../fixtures/commands.ts';
import { loadOldLogs, type OldLog } from '../../fixtures/old-logs.ts';

type Entries = OldLog['entries'];

const timers = { yieldToEventLoop: () => Promise.resolve() } as never;
const openSession = encodeCommand({ type: 'openSession', nonce: 'n' });
const raise = (level: number) => encodeCommand({ type: 'raiseLevel', level });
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

const classify = (state: ReplicatedState, ...payloads: (Uint8Array | undefined)[]) => {
  const entries = payloads.map((payload, at) => createEntry(state.appliedIndex + at + 1, payload));
  return classifyStoredData({ state, log: createLog(entries) as never, timers });
};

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

function createOldState(): ReplicatedState {
  const state = createReplicatedState();
  applyEntry(state, createEntry(1, raise(servedLevelMin - 1)));
  applyEntry(state, createEntry(2, openSession));
  return state;
}

/** Creates a leader that has applied its whole log, and has not heard from `missingIds`. */
export function createOldLeader(missingIds: readonly string[], state = createOldState()) {
  const proposals: unknown[] = [];
  const view = {
    ...{ role: 'leader', leader: 'n0', term: 9, commit: { term: 9 } },
    knownCommitIndex: state.appliedIndex,
    membersBelow: (_: number, { isBeginning = false } = {}) => (isBeginning ? [] : missingIds),
    stamp: () => undefined,
  };
  const host = {
    now: () => 1000,
    wallNow: () => 1000,
    view: () => view,
    dispatch: (event: { readonly proposals?: unknown[] }) =>
      proposals.push(...(event.proposals ?? [])),
  };
  const after = () => () => undefined;
  const requests = new PendingRequests(host as never, { after }, () => isServed(state));
  const applyLoop = new ApplyLoop(state, {} as never, timers, {
    applied: () => undefined,
    advanced: index => requests.advanced(index),
    failed: assert.ifError,
  });
  const context = { applyLoop, host, requests, counters: { localReads: 0 }, timers: { after } };
  const apply = (payload: Uint8Array): void => {
    applyEntry(state, createEntry(state.appliedIndex + 1, payload));
    requests.advanced(state.appliedIndex);
  };
  return { context: context as never, view, requests, applyLoop, proposals, apply };
}

const admit = (context: never) =>
  checkAdmission(context, [transactCommand({ session: 1, sequence: 1 }, txn())] as never);

async function read(context: never): Promise<string> {
  const local = { consistency: 'local', maxStalenessMs: 0, minIndex: 0 } as const;
  const reply = await new QueryExecutor(context).run('keys.range', keyRange({ limit: 1 }), local);
  return 'refused' in reply ? reply.refused.reason : 'served';
}

/** Applies the commands to an empty state, and returns the indexes of the snapshots. */
async function listSnapshots(...payloads: (Uint8Array | undefined)[]): Promise<number[]> {
  const [state, indexes] = [createReplicatedState(), [] as number[]];
  const snapshotter = new Snapshotter({
    store: { save: async ({ index }) => ({ sizeBytes: indexes.push(index) }) },
    clock: { monotonicNow: () => 0 } as never,
    ...{ intervalBytes: 1e9, lastSizeBytes: 0, lastIndex: 0 },
    onSaved: () => Promise.resolve(),
    onFailure: assert.ifError,
    waitForEntry: () => Promise.resolve(),
  });
  for (const [at, payload] of payloads.entries()) {
    const entry = createEntry(at + 1, payload);
    applyEntry(state, entry);
    snapshotter.onApplied(state, entry as never);
    await new Promise(resolve => setImmediate(resolve));
  }
  return indexes;
}

export const upgradingCases: readonly Case[] = [
  {
    title: 'stored data is old unless its snapshot or its log reaches the served level',
    run: async () => {
      const log = firstLegacyLog();
      const legacyPayload = log.entries.find(({ kind }) => kind === 'command')?.payload;
      const empty = createReplicatedState();
      assert.equal(await classify(empty, undefined, undefined, undefined), 'none');
      assert.equal(await classify(loadLegacySnapshot(log).state), 'old');
      assert.equal(await classify(empty, undefined, undefined, legacyPayload), 'old');
      assert.equal(await classify(empty, raise(servedLevelMin - 1), openSession), 'old');
      assert.equal(await classify(createOldState()), 'old');
      assert.equal(await classify(createOldState(), openSession, raise(servedLevelMin)), 'served');
      assert.equal(await classify({ ...empty, level: servedLevelMin }), 'served');
    },
  },
  {
    title: 'old data is neither read nor written, and the refusal names the missing members',
    run: async () => {
      for (const state of [createOldState(), loadLegacySnapshot(firstLegacyLog()).state]) {
        const { context, apply } = createOldLeader(['n1', 'n2'], state);
        const { reason, indexes, detail = '' } = admit(context) ?? {};
        assert.deepEqual([reason, indexes, await read(context)], ['level', [0], 'level']);
        assert.match(detail, /n1, n2 .*member remove/);
        apply(raise(servedLevelMin));
        assert.deepEqual([admit(context), await read(context)], [undefined, 'served']);
      }
    },
  },
  {
    title: 'refusals below the served level are transient while the log may still raise it',
    run: async () => {
      const [replaying, elected] = [createOldLeader(['n2']), createOldLeader(['n2'])];
      replaying.view.knownCommitIndex += 1;
      elected.view.term += 1;
      for (const { context } of [replaying, elected, createOldLeader([])])
        assert.deepEqual([admit(context)?.reason, await read(context)], ['raising', 'tooStale']);
    },
  },
  {
    title: 'a new cluster serves reads at once, and its writes wait for no founder',
    run: async () => {
      const { context } = createOldLeader(['n2'], createReplicatedState());
      assert.deepEqual([admit(context)?.reason, await read(context)], ['raising', 'served']);
    },
  },
  {
    title: 'below the served level, the leader proposes only the commands of the upgrade',
    run: () => {
      const { requests, proposals, apply } = createOldLeader([]);
      const results: string[] = [];
      requests.propose([openSession, openSession], ({ type }) => results.push(type));
      assert.deepEqual([results, proposals], [['refused', 'refused'], []]);
      requests.propose([raise(servedLevelMin)], () => undefined, { isUpgrade: true });
      apply(raise(servedLevelMin));
      requests.propose([openSession], () => undefined);
      assert.equal(proposals.length, 2);
    },
  },
  {
    title: "the leader's duties start once, when an entry or a snapshot brings the served level",
    run: () => {
      for (const isDownload of [false, true]) {
        const { context, applyLoop, apply } = createOldLeader([]);
        let startCount = 0;
        startWhenServed(context, [{ start: () => startCount++, stop: () => undefined }]).start();
        apply(openSession);
        assert.equal(startCount, 0);
        const { appliedIndex } = applyLoop.state;
        if (isDownload)
          applyLoop.replace({ ...createOldState(), appliedIndex, level: servedLevelMin });
        else apply(raise(servedLevelMin));
        assert.equal(startCount, 1);
        apply(openSession);
        assert.equal(startCount, 1);
      }
    },
  },
  {
    title: 'a snapshot follows the upgrade of old data, but not the start of a new cluster',
    run: async () => {
      const served = [raise(servedLevelMin), openSession];
      assert.deepEqual(await listSnapshots(raise(9), openSession, ...served), [3]);
      assert.deepEqual(await listSnapshots(undefined, ...served), []);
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
