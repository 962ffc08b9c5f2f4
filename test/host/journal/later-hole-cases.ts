import assert from 'node:assert/strict';
import { servedLevelMin } from '../../../src/common/feature-levels.ts';
import type { View } from '../../../src/consensus/index.ts';
import { HolesStateSearch } from '../../../src/host/journal/holes-state.ts';
import { startRead } from '../../../src/host/journal/journal-queries.ts';
import {
  getJournalState,
  UnreadableJournalError,
} from '../../../src/host/journal/journal-reader.ts';
import { JournalRepair } from '../../../src/host/journal/journal-repair.ts';
import { readForRepair } from '../../../src/host/journal/journal-transfer.ts';
import {
  findLaterHoles,
  findLaterStart,
  recordLaterTrims,
} from '../../../src/host/journal/later-trims.ts';
import { scanJournal } from '../../../src/host/journal/scan-journal.ts';
import { lostRangesMax } from '../../../src/machines/journal/declare-lost.ts';
import type { Case } from '../../fixtures/cases.ts';
import { openArchive } from '../../storage/archive/archive-corruption.ts';
import { floorAt } from '../../storage/archive/floors.ts';
import { createServer, put, read, readSeqs } from '../core/stream-cases.ts';
import { purge } from '../retention/purging.ts';
import { JournalFixture } from './journal-fixture.ts';

const trim = (name: string, before: number) =>
  ({ op: 'journal.trimStreams', name, isPrefix: false, before }) as const;

const streams = ['a', 'b', 'a', 'a', 'c'];

/** Each makes holes in a server's archive, after its state has trimmed a stream. */
const holeMakers: Record<string, (server: JournalFixture) => Promise<void>> = {
  async 'a purge'(server) {
    await server.save();
    await purge(server);
  },
  'a compaction': server => server.compactAfterSnapshot(),
  async 'a repair from a peer that lacks the trim'(server) {
    const peer = await createServer(...streams);
    await server.save();
    for (const path of server.archiveFiles) server.disk.remove(path);
    await server.restart();
    await new JournalRepair({
      host: { isStopped: false, view: () => ({ peers: ['n1'] }) as unknown as View },
      sources: server.sources,
      store: {
        fetchEntries: (_, { firstSeq, lastSeq }, store) =>
          store(readForRepair(peer.sources, firstSeq, lastSeq)),
      },
      observer: { journalRepairReported: () => undefined },
    }).run();
  },
};

/** Returns a server whose reopened archive lacks entries 1 and 3, although its state has no trim. */
async function createLagging(makeHoles = holeMakers['a purge']): Promise<JournalFixture> {
  const [ahead, server] = [await createServer(...streams), await createServer(...streams)];
  ahead.run(trim('a', 4));
  await makeHoles?.(ahead);
  server.archive = await openArchive(ahead.disk);
  return server;
}

const findHoles = ({ state, sources }: JournalFixture, hasReached: boolean) =>
  findLaterHoles(state, scanJournal(sources, getJournalState(state).lastSeq), hasReached);

const loadStream = ({ sources, pages }: JournalFixture, stream: string) =>
  startRead(sources, pages, { stream, from: 1, limit: 100 })();

/** Returns a server that lacks the trim of `a`, whose entries alternate with those of `b`. */
async function createInterleaved(count: number): Promise<JournalFixture> {
  const [ahead, server] = [await JournalFixture.create(), await JournalFixture.create()];
  for (const each of [ahead, server]) {
    each.raiseLevel(undefined, servedLevelMin);
    for (let at = 0; at < count; at += 1)
      each.run(put('a'), put('b'), ...(at < count - 3 ? [put('b')] : []));
  }
  ahead.run(trim('a', getJournalState(ahead.state).lastSeq));
  await ahead.compactAfterSnapshot();
  server.archive = ahead.archive;
  return server;
}

export const laterHoleCases: readonly Case[] = [
  ...Object.entries(holeMakers).map(([cause, makeHoles]) => ({
    title: `a state cannot read the holes that ${cause} has made for a later trim, until it has that trim`,
    async run() {
      const server = await createLagging(makeHoles);
      for (const request of [{ stream: 'a' }, { prefix: 'a' }, { isDescending: true, from: 5 }, {}])
        await assert.rejects(read(server, request), UnreadableJournalError);
      server.run(trim('a', 4));
      assert.deepEqual(await readSeqs(server, { stream: 'a' }), [4]);
    },
  })),
  {
    title: 'a state that lacks a trim still reads the entries in its log',
    async run() {
      const server = await createLagging();
      server.archive = await openArchive(server.disk);
      await server.save();
      await server.archive.raiseHolesState({ index: 100, trimMark: 'later' });
      server.run(put('d'));
      assert.deepEqual(await readSeqs(server, { stream: 'd' }), [6]);
    },
  },
  {
    title: 'an earlier state with the same trims reads the holes',
    async run() {
      const [ahead, server] = [await createServer(...streams), await createServer(...streams)];
      for (const each of [ahead, server]) each.run(trim('a', 4));
      ahead.setKey();
      await ahead.compactAfterSnapshot();
      server.archive = ahead.archive;
      assert.deepEqual(await readSeqs(server, { stream: 'a' }), [4]);
    },
  },
  {
    title: 'a replay reaches the state of the holes by its trims, not by its index',
    async run() {
      const server = await createLagging();
      const search = new HolesStateSearch(server.sources);
      for (let count = 0; count < 3; count += 1) server.setKey();
      search.observe();
      assert.notEqual(search.missing, undefined);
      for (const before of [4, 5]) {
        server.run(trim('a', before));
        search.observe();
        assert.equal(search.missing, undefined);
      }
    },
  },
  {
    title: 'a recovery declares the holes of a later state lost, and keeps every other entry',
    async run() {
      const server = await createLagging();
      const holes = await findHoles(server, false);
      const ranges = [1, 3].map(seq => ({ firstSeq: seq, lastSeq: seq }));
      assert.deepEqual(holes, { ranges, intactCount: 0 });
      recordLaterTrims(server.sources, holes);
      assert.deepEqual(getJournalState(server.state).lostRanges, ranges);
    },
  },
  {
    title: 'a recovery suspects a hole within a stream only if the manifest names a later state',
    async run() {
      const [ahead, server] = [await createServer(...streams), await createServer(...streams)];
      for (const each of [ahead, server]) each.run(trim('a', 2));
      ahead.run(trim('a', 4));
      await ahead.compactAfterSnapshot();
      server.archive = ahead.archive;
      assert.equal(await findHoles(server, true), undefined);
      assert.notEqual(await findHoles(server, false), undefined);
    },
  },
  {
    title: 'a recovery finds a hole at the start of a stream although no manifest names its state',
    run: async () => assert.notEqual(await findHoles(await createLagging(), true), undefined),
  },
  {
    title:
      'a recovery joins the nearest holes if they are too many, also below the level of lost ranges',
    async run() {
      const server = await createInterleaved(lostRangesMax + 2);
      const holes = await findHoles(server, false);
      assert.deepEqual([holes?.ranges.length, holes?.intactCount], [lostRangesMax, 2]);
      recordLaterTrims(server.sources, holes);
      server.archive = await openArchive(server.disk);
      await server.save();
      assert.ok((await loadStream(server, 'a')).loss);
    },
  },
  {
    title: 'a recovery records the trim of the whole journal by which a peer let it delete files',
    async run() {
      const server = await createServer(...streams);
      await server.save();
      server.archive.expireBefore(floorAt(3));
      await server.archive.drop();
      assert.equal(findLaterStart(server.sources), 3);
      recordLaterTrims(server.sources, undefined);
      assert.equal(getJournalState(server.state).firstSeq, 3);
    },
  },
];
