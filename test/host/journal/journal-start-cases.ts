import assert from 'node:assert/strict';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import type { HostContext } from '../../../src/host/core/host-context.ts';
import { getReceivedFloor } from '../../../src/host/journal/deletions.ts';
import { findCommittedStart } from '../../../src/host/journal/journal-reader.ts';
import { JournalStart } from '../../../src/host/journal/journal-start.ts';
import { offerJournal } from '../../../src/host/journal/journal-transfer.ts';
import { recordLaterTrims } from '../../../src/host/journal/later-trims.ts';
import { decodeCommand } from '../../../src/machines/runtime/command.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import type { Case } from '../../fixtures/cases.ts';
import { floorAt } from '../../storage/archive/floors.ts';
import { JournalFixture } from './journal-fixture.ts';

/** A server with data of 0.9.0, which has dropped the entries 1 to 8 of 12 without a record. */
async function createOldServer(): Promise<JournalFixture> {
  const server = await JournalFixture.create();
  server.state.level = featureLevels.committedJournalStart - 1;
  for (let file = 0; file < 3; file += 1) {
    server.post(4);
    await server.save();
  }
  server.archive.expireBefore({ ...floorAt(9), isCommitted: false });
  await server.archive.drop();
  return server;
}

/** Starts that server as the leader, once the voter n1 and the non-voter n2 have gossiped these starts. */
async function lead(n1: number, n2: number | undefined, { isHeld = false, level = 17 } = {}) {
  const { sources } = await createOldServer();
  sources.state.level = level;
  const starts = Object.entries({ n1, n2 });
  const view = {
    role: 'leader',
    term: 1,
    positionAt: () => ({ term: 1 }),
    identity: { id: 'n0' },
    config: { members: ['n0', 'n1', 'n2'].map(id => ({ id, isVoter: id !== 'n2' })) },
    membersBelow: () => (isHeld ? ['n1'] : []),
    memberFacts: () => starts.map(([owner, journalStart]) => ({ owner, journalStart })),
  };
  const proposed: Operation[] = [];
  const propose = (payloads: readonly Uint8Array[]): void => {
    for (const command of payloads.map(decodeCommand))
      if (command.type === 'tick') proposed.push(...command.operations);
  };
  const published: unknown[] = [];
  const context = {
    host: { view: () => view, dispatch: (event: unknown) => published.push(event) },
    applyLoop: { state: sources.state },
    timers: { after: () => ignore },
    requests: { onAdvance: () => ignore, propose },
  } as unknown as HostContext;
  const observer = { journalRepairReported: ignore };
  const start = new JournalStart(context, { sources, observer, repair: ignore });
  start.start();
  return { proposed, published, levelMax: start.levelMax };
}

const listProposals = async (...args: Parameters<typeof lead>): Promise<Operation[]> =>
  (await lead(...args)).proposed;

const ignore = (): void => undefined;

export const journalStartCases: readonly Case[] = [
  {
    title: "the leader of old data commits the lowest start among the members' journals",
    async run() {
      assert.deepEqual(await listProposals(9, 11), [{ op: 'journal.expire', before: 9 }]);
      assert.deepEqual(await listProposals(9, 5), [{ op: 'journal.expire', before: 5 }]);
    },
  },
  {
    title: 'the leader of old data commits no start if a non-voter has every entry',
    run: async () => assert.deepEqual(await listProposals(9, 1), []),
  },
  {
    title: 'the leader of old data commits no start until every member has reported its own',
    run: async () => assert.deepEqual(await listProposals(9, undefined), []),
  },
  {
    title: 'the leader of old data commits no start while the feature level is held',
    run: async () => assert.deepEqual(await listProposals(9, 9, { isHeld: true }), []),
  },
  {
    title: 'from level 18 on, a start that every member lacks is not expired, and holds no level',
    async run() {
      const expected = { proposed: [], published: [], levelMax: Number.POSITIVE_INFINITY };
      assert.deepEqual(await lead(9, 9, { level: featureLevels.committedJournalStart }), expected);
    },
  },
  {
    title: 'a recovery records the start of old data as an expiry, but not a later loss',
    async run() {
      for (const [level, expected] of [
        [15, 9],
        [17, 9],
        [18, 1],
      ] as const) {
        const { sources } = await createOldServer();
        sources.state.level = level;
        recordLaterTrims(sources, undefined);
        assert.deepEqual([findCommittedStart(sources), sources.state.level], [expected, 18]);
      }
    },
  },
  {
    title: 'a server that has dropped entries without a record does not offer that as a floor',
    async run() {
      const { fromSeq, floor } = offerJournal((await createOldServer()).sources, 0);
      assert.deepEqual({ fromSeq, floor }, { fromSeq: 9, floor: 1 });
    },
  },
  {
    title:
      'the floor of a received journal covers only what its snapshot or its source has committed',
    async run() {
      const { state } = await createOldServer();
      assert.deepEqual(
        [1, 5].map(peerFloor => getReceivedFloor(state, peerFloor).before),
        [1, 5],
      );
    },
  },
];
