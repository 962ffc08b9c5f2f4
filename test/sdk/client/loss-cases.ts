import assert from 'node:assert/strict';
import { getJournalState } from '../../../src/host/journal/journal-reader.ts';
import { startContinuation } from '../../../src/host/journal/previous-release.ts';
import { listNewRemovals } from '../../../src/machines/journal/losses.ts';
import type { Case } from '../../fixtures/cases.ts';
import { createServer, put } from '../../host/core/stream-cases.ts';
import type { JournalFixture } from '../../host/journal/journal-fixture.ts';
import { connectToFixture } from './journal-server.ts';

const trim = (server: JournalFixture, name: string, before: number) =>
  server.run({ op: 'journal.trimStreams', name, isPrefix: false, before });

export const lossCases: readonly Case[] = [
  ...(
    [
      ['a trim of unread entries', (server: JournalFixture) => trim(server, 'a', 4)],
      ['the deletion of its stream', (server: JournalFixture) => trim(server, 'a', 5)],
      [
        'a new start of its stream',
        (server: JournalFixture) => trim(server, 'a', 5) ?? server.run(put('a')),
      ],
    ] as const
  ).map(([what, change]) => ({
    title: `a scan with "after" fails after ${what} between two pages`,
    async run() {
      const server = await createServer('a', 'a', 'a', 'a');
      const scan = connectToFixture(server).log.scan({ stream: 'a', after: 0, pageSize: 2 });
      await scan.next();
      await scan.next();
      change(server);
      await assert.rejects(scan.next(), { code: 'forgotten' });
    },
  })),
  {
    title: 'a scan with "after" fails if the stream ends before that entry',
    async run() {
      const { log } = connectToFixture(await createServer('a', 'b'));
      await assert.rejects(log.scan({ stream: 'a', after: 2 }).next(), {
        code: 'forgotten',
        message: /ends at entry 1/,
      });
    },
  },
  {
    title: 'the removals that a shared tail is told name no stream outside its prefix',
    async run() {
      const server = await createServer('a/gone', 'b/gone', 'a/cut', 'b/cut', 'a/cut', 'b/cut');
      for (const name of ['a/gone', 'b/gone', 'a/cut', 'b/cut']) trim(server, name, 5);
      const journal = getJournalState(server.sources.state);
      const keys = listNewRemovals(journal, { prefix: 'a/', from: 1, asOf: 0 }).map(
        ({ key }) => key,
      );
      assert.deepEqual(new Set(keys), new Set(['a/gone\0', 'a/cut\0']));
    },
  },
  {
    title: 'a server reports a loss that it has seen at the start or at the end of a read',
    async run() {
      const server = await createServer('a', 'a', 'a');
      const start = (from: number) =>
        startContinuation(server.sources, server.pages, { stream: 'a', from, limit: 9 });
      const beforeTrim = start(2);
      trim(server, 'a', 3);
      const beforeDeletion = start(1);
      const { entries, loss } = await beforeTrim();
      assert.deepEqual([entries, typeof loss], [[], 'string']);
      trim(server, 'a', 4);
      assert.ok((await beforeDeletion()).loss);
    },
  },
];
