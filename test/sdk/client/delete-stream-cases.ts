import assert from 'node:assert/strict';
import { featureLevels, supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import { getJournalState } from '../../../src/host/journal/journal-reader.ts';
import { authSlot } from '../../../src/machines/auth/state.ts';
import { getState } from '../../../src/machines/contract/draft.ts';
import { marksMax } from '../../../src/machines/journal/deletion-marks.ts';
import { findLoss } from '../../../src/machines/journal/losses.ts';
import { listedTrimsMax } from '../../../src/machines/journal/trims.ts';
import { formatTransaction } from '../../../src/machines/runtime/encoding/command-text.ts';
import { parseCommandLine } from '../../../src/machines/runtime/encoding/parse-command-text.ts';
import {
  requiredFeatureLevel,
  singleOperation,
} from '../../../src/machines/runtime/transaction.ts';
import type { Client } from '../../../src/sdk/client.ts';
import type { Case } from '../../fixtures/cases.ts';
import { createServer, deleteStream, open, put } from '../../host/core/stream-cases.ts';
import { JournalFixture } from '../../host/journal/journal-fixture.ts';
import { admin, grants, SecuredLog } from '../../machines/auth/secured-log.ts';
import { connectToFixture } from './journal-server.ts';
import { atOnce } from './overtaking-scenario.ts';

async function withClient<Result>(
  server: JournalFixture,
  use: (client: Client) => Promise<Result>,
): Promise<Result> {
  const client = connectToFixture(server);
  return await use(client).finally(() => client.close());
}

const listStreams = (server: JournalFixture) => [...getJournalState(server.state).streams.values()];

async function listOvertaken(server: JournalFixture): Promise<string[]> {
  const consumers = await withClient(server, ({ log }) => log.consumers());
  return consumers.filter(({ overtaken }) => overtaken).map(({ name }) => name);
}

export const deleteStreamCases: readonly Case[] = [
  {
    title: 'a deletion takes one stream, which can begin again in the same transaction',
    async run() {
      const server = await createServer('a', 'a/1', 'a');
      const { results } = await withClient(server, client =>
        client.transaction({
          success: [
            { op: 'append', stream: 'a', entries: [{}] },
            { op: 'deleteStream', stream: 'a' },
            { op: 'deleteStream', stream: 'a' },
            { op: 'append', stream: 'a', after: 0, entries: [{}] },
          ],
        }),
      );
      assert.deepEqual(results, [{ first: 4, last: 4 }, true, false, { first: 5, last: 5 }]);
      const { entries, truncated } = await withClient(server, ({ log }) =>
        log.read({ prefix: 'a' }),
      );
      assert.deepEqual([entries.map(({ seq }) => seq), truncated], [[2, 5], undefined]);
      const journal = getJournalState(server.state);
      assert.ok(findLoss(journal, { stream: 'a', from: 4, continuesStream: true }, 1));
      assert.equal(findLoss(journal, { stream: 'a/1', from: 1 }, 1), undefined);
    },
  },
  {
    title: "a deletion with after aborts unless that is the stream's last entry in this history",
    async run() {
      const server = await createServer('a', 'a');
      for (const after of [0, 1, 3])
        assert.equal(server.run(put('b'), deleteStream('a', { after })), 'streamConflict 2');
      assert.equal(server.run(deleteStream('a', { after: 2, history: 'x' })), 'streamRestored 2');
      assert.deepEqual(listStreams(server), [{ name: 'a', first: 1, last: 2 }]);
      assert.equal(server.run(deleteStream('a', { after: 2 })), undefined);
      assert.equal(server.run(deleteStream('a', { after: 2 })), 'streamConflict 0');
    },
  },
  {
    title: 'a deletion aborts exactly if a consumer needs an entry, and force overtakes only those',
    async run() {
      const filters = [{}, { prefix: 'a' }, { stream: 'a/1' }, { prefix: 'b' }, { stream: 'a' }];
      for (const [at, filter] of filters.entries())
        for (const next of [0, 1, 2, 3, 4]) {
          const server = await createServer('a/1', 'a/1', 'a/2');
          server.run(open({ ...filter, next }));
          const isNeeded = at < 3 && next <= 2;
          assert.equal(server.run(deleteStream('a/1')), isNeeded ? 'consumerBehind c' : undefined);
          assert.equal(server.run(deleteStream('a/1', { force: true })), undefined);
          assert.deepEqual(await listOvertaken(server), isNeeded ? ['c'] : []);
        }
    },
  },
  {
    title: 'a consumer deletes the stream of its batch in its commit',
    async run() {
      const server = await createServer('a', 'a');
      const results: unknown[] = [];
      const success = [
        { op: 'increment', key: 'n' },
        { op: 'deleteStream', stream: 'a' },
      ] as const;
      await withClient(server, ({ log }) =>
        log.consume(
          'c',
          async (_, { commit }) => results.push((await commit({ success })).results),
          {
            untilCaughtUp: true,
            onError: assert.ifError,
          },
        ),
      );
      assert.deepEqual([results, listStreams(server)], [[[1, true]], []]);
    },
  },
  {
    title: 'log.trim also deletes the entries that arrive after its plan',
    async run() {
      const server = await createServer('a');
      const transact = server.transact.bind(server);
      server.transact = transaction => {
        transact(singleOperation(put('a')));
        return transact(transaction);
      };
      await withClient(server, ({ log }) => log.trim({ stream: 'a' }));
      assert.deepEqual(listStreams(server), []);
    },
  },
  {
    title: 'a deletion leaves an old consumer its exemption, and one with force overtakes it',
    async run() {
      const server = await JournalFixture.create();
      server.raiseLevel(undefined, featureLevels.streamDeletion - 1);
      for (const stream of ['a/1', 'b', 'a/1', 'c']) server.run(put(stream));
      server.run(open({ prefix: 'a/', next: 2 }), open({ name: 'd', stream: 'c', next: 1 }));
      server.run({ op: 'journal.setRule', prefix: 'a/', maxAgeMs: 1 });
      const step = { group: 'a/', before: 3, ruleVersion: 1, isWholePrefix: true, unread: [] };
      server.runAsLeader({ op: 'journal.trimGroup', ...step });
      server.raiseLevel();
      await withClient(server, ({ log }) => log.trim({ stream: 'b', ...atOnce }));
      assert.deepEqual(await listOvertaken(server), []);
      server.run(deleteStream('c', { force: true }));
      assert.deepEqual(await listOvertaken(server), ['d']);
    },
  },
  {
    title: 'thousands of deletions leave a bounded state, and overtake no idle consumer',
    async run() {
      const server = await createServer('chat/1/kept', 'chat/2/lost');
      server.run(open({ prefix: 'chat/1/', next: 2 }));
      server.run(open({ name: 'late', prefix: 'chat/2/', next: 2 }));
      server.run(deleteStream('chat/2/lost', { force: true }));
      // So many branches leave one mark for their common prefix.
      const toName = (number: number) => `chat/${String.fromCodePoint(0x4e00 + number)}`;
      for (let round = 0; round < 25; round += 1) {
        const names = Array.from({ length: 100 }, (_, at) => toName(100 * round + at));
        assert.equal(
          server.run(...names.flatMap(name => [put(name), deleteStream(name)])),
          undefined,
        );
      }
      const journal = getJournalState(server.state);
      assert.ok(journal.deletionMarks.size <= marksMax);
      assert.deepEqual([journal.trims.length, journal.floors.size], [listedTrimsMax, 0]);
      assert.ok(findLoss(journal, { prefix: 'chat/1/', from: 2 }, 1), 'no mark was merged');
      assert.deepEqual(await listOvertaken(server), ['late']);
    },
  },
  {
    title: 'force needs the grant on each consumer of the stream, and no deletion is audited',
    run() {
      const log = new SecuredLog();
      log.run({ type: 'raiseLevel', level: supportedFeatureLevel });
      const app = log.addUser('app', 'journal:delete:a/');
      const owner = log.addUser('owner', 'journal:delete:a/', 'locks:write:consumers:c');
      log.expect('done', admin, put('a/1'), put('a/2'), open({ stream: 'a/1' }));
      const { revision } = getState(log.state.states, authSlot);
      const force = { force: true };
      log.expect('consumerBehind', app, deleteStream('a/1'));
      log.expect('permissionDenied', app, deleteStream('a/1', force));
      log.expect('done', app, deleteStream('a/2', force));
      log.expect('done', owner, deleteStream('a/1', force));
      assert.equal(getState(log.state.states, authSlot).revision, revision);
    },
  },
  {
    title: 'the grant journal:delete needs the feature level of the operation',
    run() {
      const role = { op: 'auth.putRole', name: 'r', grants: grants('journal:delete:a') } as const;
      assert.equal(requiredFeatureLevel(singleOperation(role)), featureLevels.streamDeletion);
    },
  },
  {
    title: 'logs.txt replays a deletion',
    run() {
      for (const fields of [{}, { after: 3 }, { force: true }, { after: 0, force: true }])
        for (const stream of ['a "b"', 'FORCE']) {
          const transaction = singleOperation(deleteStream(stream, fields));
          const parsed = parseCommandLine(`${formatTransaction(transaction)} 1`);
          assert.deepEqual(parsed, { type: 'transact', transaction });
        }
    },
  },
];
