import assert from 'node:assert/strict';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { awaitConsumers } from '../../../src/host/consumers/await-consumers.ts';
import { listUnread } from '../../../src/host/consumers/unread-entries.ts';
import { getJournalState } from '../../../src/host/journal/journal-reader.ts';
import { findLoss } from '../../../src/machines/journal/losses.ts';
import type { Client, ConsumeOptions, ConsumerHandler } from '../../../src/sdk/client.ts';
import type { Case } from '../../fixtures/cases.ts';
import { createServer, open, put } from '../../host/core/stream-cases.ts';
import { JournalFixture } from '../../host/journal/journal-fixture.ts';
import { connectToFixture } from './journal-server.ts';
import { atOnce, removeAsLeader, runOvertaking } from './overtaking-scenario.ts';

const forgotten = { code: 'forgotten', message: /consumer "c" .*allowTruncated/ };
const trimOf = (name: string, before: number) =>
  ({ op: 'journal.trimStreams', name, isPrefix: false, before }) as const;
const move = (next: number) =>
  ({ op: 'journal.moveConsumer', name: 'c', next, from: undefined, history: undefined }) as const;
const ruleStep = (before: number) =>
  ({
    op: 'journal.trimGroup',
    group: 'a/',
    before,
    ruleVersion: 1,
    isWholePrefix: true,
    unread: [],
  }) as const;
const setRule = { op: 'journal.setRule', prefix: 'a/', maxAgeMs: 1 } as const;

async function withClient<Result>(
  server: JournalFixture,
  use: (log: Client['log']) => Promise<Result>,
) {
  const client = connectToFixture(server);
  return await use(client.log).finally(() => client.close());
}

/** Runs a consumer to the end, and returns the numbers of its entries. */
async function consume(
  server: JournalFixture,
  { name = 'c', ...options }: ConsumeOptions & { readonly name?: string },
  handler?: ConsumerHandler,
): Promise<number[]> {
  const seqs: number[] = [];
  const handle: ConsumerHandler = (entries, context) => {
    seqs.push(...entries.map(({ seq }) => seq));
    return handler?.(entries, context);
  };
  // A handler that fails must end the test, and not be retried.
  const onError = assert.ifError;
  await withClient(server, log =>
    log.consume(name, handle, { ...options, untilCaughtUp: true, onError }),
  );
  return seqs;
}

/** The previous release has stored three consumers, and its rule has then removed entries 1 to 4. */
async function createOldServer(): Promise<JournalFixture> {
  const server = await JournalFixture.create();
  server.raiseLevel(undefined, featureLevels.sparedConsumers - 1);
  for (const stream of ['a/1', 'a/2', 'b', 'b', 'a/1']) server.run(put(stream));
  server.run(setRule, open({ name: 'late', prefix: 'a/', next: 2 }));
  server.run(open({ prefix: 'a/', next: 3 }), open({ name: 'idle', stream: 'a/2', next: 3 }));
  const unread = await listUnread(server.sources, 'a/', { firstSeq: 1, lastSeq: 4 });
  server.runAsLeader({ ...ruleStep(5), unread });
  return server;
}

export const overtakingCases: readonly Case[] = [
  {
    title:
      'a consumer stops at a removed entry and keeps its position, unless it has allowTruncated',
    async run() {
      const server = await createServer('a', 'a', 'a');
      server.run(open({ stream: 'a', next: 2 }), trimOf('a', 3));
      await assert.rejects(
        consume(server, { stream: 'a' }, () => assert.fail()),
        forgotten,
      );
      const [status] = await withClient(server, log => log.consumers());
      assert.deepEqual([status?.next, status?.overtaken], [2, true]);
      assert.deepEqual(await consume(server, { stream: 'a', allowTruncated: true }), [3]);
      assert.deepEqual(await consume(server, { stream: 'a' }), []);
    },
  },
  ...[{ stream: 'a/2' }, { prefix: 'a/' }, {}].map(filter => ({
    title: `a rebuild of ${JSON.stringify(filter)} fails at once if a stream has lost its start`,
    async run() {
      const server = await createServer('a/1', 'a/1', 'a/1', 'a/2', 'a/2');
      server.run(trimOf('a/2', 5));
      await assert.rejects(
        consume(server, { ...filter, limit: 1 }, () => assert.fail()),
        forgotten,
      );
    },
  })),
  {
    title: 'a rebuild does without a stream that was deleted before it began, also when it resumes',
    async run() {
      const server = await createServer('a/1', 'a/1', 'a/2', 'a/1', 'b');
      server.run(trimOf('a/2', 6), open({ prefix: 'a/', next: 0 }), move(2), trimOf('b', 6));
      assert.deepEqual(await consume(server, { prefix: 'a/', limit: 1 }), [2, 4]);
      server.run(move(2));
      await assert.rejects(consume(server, { prefix: 'a/' }), forgotten);
      server.run(move(0));
      assert.deepEqual(await consume(server, { prefix: 'a/' }), [1, 2, 4]);
    },
  },
  {
    title: 'a rebuild that reads ahead fails if a stream is deleted before its end',
    async run() {
      const server = await createServer(...Array.from({ length: 20 }, () => 'a/1'), 'a/2', 'a/1');
      const handler: ConsumerHandler = ([entry]) =>
        entry?.seq === 9 && server.run(trimOf('a/2', 22));
      await assert.rejects(consume(server, { prefix: 'a/', limit: 2 }, handler), forgotten);
    },
  },
  {
    title: "a new consumer at an application's position needs the streams that were deleted before",
    async run() {
      const server = await createServer('a/1', 'a/2', 'a/1');
      server.run(trimOf('a/2', 3));
      const loadPosition = () => ({ next: 2, history: null });
      const rebuild = consume(server, { prefix: 'a/', loadPosition }, () => assert.fail());
      await assert.rejects(rebuild, { code: 'forgotten' });
    },
  },
  {
    title: 'the deleted streams that a rebuild does without remain a loss for other readers',
    async run() {
      const server = await createServer('a/1', 'a/2', 'b', 'a/1');
      server.run(setRule, trimOf('a/2', 3), open({ prefix: 'a/', next: 0 }), move(2));
      await removeAsLeader(server, ruleStep(4));
      const isLost = () => findLoss(getJournalState(server.state), { prefix: 'a/', from: 2 }, 1);
      assert.ok(isLost());
      assert.deepEqual(await consume(server, { prefix: 'a/' }), [4]);
      server.run(move(2));
      assert.ok(isLost());
    },
  },
  {
    title: 'a waiting consumer wakes for an entry that was removed before it looked',
    async run() {
      const server = await createServer('a/1');
      server.run(open({ stream: 'a/2', next: 2 }), put('a/2'), trimOf('a/2', 3));
      const ignore = () => () => undefined;
      const requests = { onAdvance: ignore, awaitCommits: ignore };
      const context = { requests, timers: { after: ignore }, clock: { monotonicNow: () => 0 } };
      const position = {
        name: 'c',
        stream: 'a/2',
        prefix: undefined,
        next: 2,
        from: 2,
        history: undefined,
      };
      const { consumers } = await awaitConsumers(context as never, server.sources, {
        consumers: [position],
        waitMs: 0,
      });
      assert.deepEqual(consumers, [{ from: 2, ready: true, changed: false }]);
    },
  },
  {
    title: 'a trim waits for a consumer, and at its deadline names it and deletes nothing',
    async run() {
      const server = await createServer('a', 'a');
      server.run(open({ stream: 'a', next: 2 }));
      await withClient(server, async log => {
        const refusal = { code: 'consumerBehind', message: /"c"/ };
        await assert.rejects(log.trim({ stream: 'a', ...atOnce }), refusal);
        const trim = log.trim({ stream: 'a' });
        assert.deepEqual(await consume(server, { stream: 'a' }), [2]);
        assert.deepEqual(await trim, { trimmed: 2, more: false, consumers: [] });
      });
    },
  },
  {
    title: 'a trim is refused if a consumer moves back after its plan',
    async run() {
      const server = await createServer('a', 'a');
      server.run(open({ stream: 'a', next: 3 }));
      const transact = server.transact.bind(server);
      server.transact = transaction => {
        transact({ compare: [], success: [move(2)], failure: [] });
        return transact(transaction);
      };
      const trim = withClient(server, log => log.trim({ stream: 'a', before: 3, ...atOnce }));
      await assert.rejects(trim, { code: 'consumerBehind' });
      assert.equal(getJournalState(server.state).streams.size, 1);
    },
  },
  ...['at its level', 'after the upgrade', 'after a later trim'].map((stage, at) => ({
    title: `the consumers of the previous release keep their positions ${stage}`,
    async run() {
      const server = await createOldServer();
      if (at > 0) server.raiseLevel();
      if (at !== 1)
        await withClient(server, log => log.trim({ stream: 'b', before: 6, ...atOnce }));
      await server.save();
      await server.restart();
      assert.deepEqual(await consume(server, { prefix: 'a/' }), [5]);
      assert.deepEqual(await consume(server, { name: 'idle', stream: 'a/2' }), []);
      assert.deepEqual(await consume(server, { name: 'new', stream: 'a/2' }), []);
      await assert.rejects(consume(server, { name: 'late', prefix: 'a/' }), { code: 'forgotten' });
    },
  })),
  ...[{ stream: 'a/1' }, { prefix: 'a/' }].map(filter => ({
    title: `a consumer of ${JSON.stringify(filter)} stops at a trim of the previous release, unless it was past it`,
    async run() {
      const server = await createOldServer();
      server.run(put('a/1'), put('a/1'), open({ name: 'd', ...filter, next: 5 }));
      server.run(open({ name: 'past', ...filter, next: 6 }), trimOf('a/1', 6));
      await assert.rejects(consume(server, { name: 'd', ...filter }), { code: 'forgotten' });
      assert.deepEqual(await consume(server, { name: 'past', ...filter }), [6, 7]);
    },
  })),
  {
    title: 'a forced trim is refused at the previous level until its consumers have moved',
    async run() {
      const server = await createOldServer();
      server.run({ op: 'journal.removeConsumer', name: 'late' });
      const trim = () =>
        withClient(server, log => log.trim({ stream: 'a/1', force: true, ...atOnce }));
      await assert.rejects(trim(), { code: 'consumerBehind', message: /"c" .*level 19/ });
      assert.ok(getJournalState(server.state).streams.get('a/1'));
      server.run(move(6));
      assert.equal((await trim()).trimmed, 1);
    },
  },
  {
    title: 'a loss that a consumer has accepted stays so when a rule trims other streams',
    async run() {
      const server = await JournalFixture.create();
      server.raiseLevel(undefined, featureLevels.sparedConsumers - 1);
      for (const stream of ['ab', 'a/1', 'b/1', 'a/1', 'b/1']) server.run(put(stream));
      server.run(setRule, open({ prefix: 'a', next: 1 }));
      server.runAsLeader({ ...ruleStep(3), unread: [{ name: 'c', last: 2 }] });
      server.run({ op: 'journal.acceptLoss', name: 'c' }, { ...setRule, prefix: 'b/' });
      server.raiseLevel();
      server.runAsLeader({ ...ruleStep(4), group: 'b/', ruleVersion: 2 });
      assert.deepEqual(await consume(server, { prefix: 'a' }), [1, 4]);
    },
  },
  {
    title: 'a consumer of the previous release stops at a later loss',
    async run() {
      const server = await createOldServer();
      server.raiseLevel();
      server.run(trimOf('a/1', 6));
      await assert.rejects(consume(server, { prefix: 'a/' }), forgotten);
    },
  },
  {
    title:
      'random consumers get exactly their entries or an error, and no trim overtakes one by default',
    async run() {
      const outcomes = new Set<string>();
      for (let seed = 1; seed <= 40; seed += 1) {
        const reached = await runOvertaking(seed).catch(cause => {
          throw new Error(`runOvertaking(${seed}): ${cause.message}`, { cause });
        });
        for (const outcome of reached) outcomes.add(outcome);
      }
      for (const outcome of ['consume: exact', 'consume: forgotten', 'trim: done', 'trim: refused'])
        assert.ok(outcomes.has(outcome), outcome);
    },
  },
];
