import assert from 'node:assert/strict';
import { notAdmitted } from '../../../src/host/core/admission.ts';
import { findOldPlaces, isOfBefore } from '../../../src/host/core/upgrading.ts';
import { Expiry } from '../../../src/host/expiry.ts';
import { Queries } from '../../../src/host/queries.ts';
import { usualBytesMax } from '../../../src/machines/jobs/state.ts';
import { keyRange } from '../../../src/machines/kv/key-range.ts';
import { usualLimits } from '../../../src/machines/kv/state.ts';
import { encodeCommand } from '../../../src/machines/runtime/command.ts';
import {
  applyEntry,
  createReplicatedState,
  type ReplicatedState,
  upgrade,
} from '../../../src/machines/runtime/replicated-state.ts';
import { StateBuilder } from '../../../src/machines/runtime/snapshot-records.ts';
import type { Case } from '../../fixtures/cases.ts';
import { alone, only } from '../../fixtures/commands.ts';
import { type OldLog, oldLogs } from '../../fixtures/old-logs.ts';

type Entries = OldLog['entries'];

const timers = { turnOfTheOthers: () => Promise.resolve() } as never;
const opened = encodeCommand({ type: 'openSession', nonce: 'n' });
const entryOf = (index: number, payload: Uint8Array | undefined): Entries[number] => ({
  ...{ index, term: 1, wallMs: index },
  kind: payload === undefined ? 'noop' : 'command',
  payload: payload ?? Buffer.of(),
});

/** Creates a fake log that is compacted up to the first of `entries`. */
const logOf = (entries: Entries) => ({
  firstIndex: entries[0]?.index ?? 1,
  lastIndex: entries.at(-1)?.index ?? 0,
  read: ({ fromIndex, throughIndex }: { fromIndex: number; throughIndex: number }) =>
    entries.filter(({ index }) => index >= fromIndex && index <= throughIndex).slice(0, 2),
});

const isOld = (state: ReplicatedState, entries: Entries): Promise<boolean> =>
  isOfBefore({ state, log: logOf(entries) as never, timers });

function someLog(): OldLog {
  const [log] = oldLogs();
  assert.ok(log);
  return log;
}

/** Loads a snapshot written by version 0.1, and returns the state and the remaining entries. */
function ofBefore({ entries, snapshots }: OldLog, from = [...snapshots.keys()].at(-1) ?? 0) {
  const builder = new StateBuilder();
  for (const record of snapshots.get(from) ?? []) builder.add(record);
  const state = builder.finish();
  return { state, from, rest: entries.slice(from) };
}

/** Creates a fake leader that records its proposals. `outdated` lists the members still on 0.1. */
function leaderOf(state: ReplicatedState, tooOld: readonly string[]) {
  const proposed: Uint8Array[] = [];
  let advance = (): void => undefined;
  const context = {
    applyLoop: { state },
    host: {
      now: () => 1000,
      view: () => ({
        ...{ role: 'leader', term: 99, identity: { commandLevel: 1 } },
        ...{ membersBelow: () => tooOld, stamp: () => undefined },
      }),
    },
    counters: { localReads: 0 },
    requests: {
      whenApplied: (_: number, __: number, tell: (isApplied: boolean) => void) => tell(true),
      onAdvance: (run: () => void) => {
        advance = run;
        return () => undefined;
      },
      propose: (payloads: readonly Uint8Array[]) => proposed.push(...payloads),
    },
    timers: { after: () => () => undefined },
  };
  return { context: context as never, proposed, advance: () => advance() };
}

const local = { consistency: 'local', maxStalenessMs: 0, minIndex: 0 } as const;

export const upgradingCases: readonly Case[] = [
  {
    title: 'a 0.1 data directory is detected from its snapshot or from the first command after it',
    play: async () => {
      const log = someLog();
      assert.equal(await isOld(ofBefore(log).state, []), true);
      assert.equal(await isOld(createReplicatedState(), log.entries), true);
      const noops = [1, 2, 3, 4, 5].map(index => entryOf(index, undefined));
      const old = log.entries.find(({ kind }) => kind === 'command')?.payload;
      assert.equal(await isOld(createReplicatedState(), [...noops, entryOf(6, old)]), true);
      assert.equal(await isOld(createReplicatedState(), noops), false);
      assert.equal(await isOld(createReplicatedState(), [...noops, entryOf(6, opened)]), false);
      const state = createReplicatedState();
      applyEntry(state, entryOf(1, opened));
      assert.equal(await isOld(state, [entryOf(2, undefined)]), false);
    },
  },
  {
    title: 'reads and writes are rejected until all members are upgraded, naming the outdated ones',
    play: async () => {
      const { state } = ofBefore(someLog());
      const { context } = leaderOf(state, ['n1', 'n2']);
      const command = alone({ session: 1, sequence: 1 }, only());
      const refused = notAdmitted(context, [command] as never);
      assert.deepEqual(refused?.places, [0]);
      assert.match(refused?.detail ?? '', /n1, n2/);
      const query = keyRange({ limit: 1 });
      const { answer } = await new Queries(context as never).ask('keys.range', query, local);
      assert.equal(answer, undefined);
      upgrade(state);
      assert.equal(notAdmitted(context, [command] as never), undefined);
      const after = await new Queries(context as never).ask('keys.range', query, local);
      assert.ok(after.answer);
    },
  },
  {
    title: 'the leader proposes no expiry ticks until a 0.1 state is upgraded',
    play: () => {
      const { state } = ofBefore(someLog());
      const { context, proposed, advance } = leaderOf(state, []);
      const settings = {
        idempotencyMaxBytes: 1,
        history: usualLimits,
        jobsMaxBytes: usualBytesMax,
      };
      new Expiry(context, settings).start();
      advance();
      assert.equal(proposed.length, 0);
      upgrade(state);
      advance();
      assert.equal(proposed.length, 1);
    },
  },
  {
    title: 'unarchived journal entries of a 0.1 snapshot are located in the log',
    play: async () => {
      const { entries, snapshots } = someLog();
      for (const from of snapshots.keys()) {
        const { state } = ofBefore({ entries, snapshots }, from);
        const whole = createReplicatedState();
        for (const entry of entries.slice(0, from)) applyEntry(whole, entry);
        const archive = { lastSeq: 0, throughIndex: 0 };
        await findOldPlaces({ state, log: logOf(entries) as never, archive, timers });
        const [found, all] = [state, whole].map(one => [
          ...(one.old?.journal.places.capture() ?? []),
        ]);
        assert.deepEqual(found, all);
      }
    },
  },
];
