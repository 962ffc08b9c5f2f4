import assert from 'node:assert/strict';
import { startContinuation } from '../../../src/host/journal/journal-queries.ts';
import type { ConsumeOptions, ConsumerHandler } from '../../../src/sdk/client.ts';
import type { Case } from '../../fixtures/cases.ts';
import { createServer, put } from '../../host/core/stream-cases.ts';
import type { JournalFixture } from '../../host/journal/journal-fixture.ts';
import { connectToFixture } from './journal-server.ts';

const trim = (server: JournalFixture, name: string, before: number) =>
  server.run({ op: 'journal.trimStreams', name, isPrefix: false, before });

/** Runs a new consumer to the end, and returns the codes of its errors. */
async function rebuild(
  server: JournalFixture,
  options: ConsumeOptions,
  handler: ConsumerHandler = () => undefined,
): Promise<unknown[]> {
  const client = connectToFixture(server);
  const codes: unknown[] = [];
  const onError = (error: unknown) => codes.push(Object(error).code);
  await client.log
    .consume('c', handler, { ...options, untilCaughtUp: true, onError })
    .finally(() => client.close());
  return codes;
}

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
    title: 'a server reports a loss that it has seen at the start or at the end of a read',
    async run() {
      const server = await createServer('a', 'a', 'a');
      const start = (from: number) =>
        startContinuation(server.sources, { stream: 'a', from, limit: 9 });
      const beforeTrim = start(2);
      trim(server, 'a', 3);
      const beforeDeletion = start(1);
      const { entries, loss } = await beforeTrim();
      assert.deepEqual([entries, typeof loss], [[], 'string']);
      trim(server, 'a', 4);
      assert.ok((await beforeDeletion()).loss);
    },
  },
  {
    title: 'a rebuild that reads ahead reports a stream that lost its start late in the journal',
    async run() {
      const others = Array.from({ length: 100 }, () => 'a/1');
      const server = await createServer(...others, 'a/2', 'a/2', ...others);
      trim(server, 'a/2', 102);
      assert.deepEqual(await rebuild(server, { prefix: 'a/', limit: 2 }), ['forgotten']);
    },
  },
  {
    title: 'a rebuild reports a loss once, although its first batch is retried',
    async run() {
      const server = await createServer('a', 'a', 'a');
      trim(server, 'a', 2);
      const position = { next: 0, history: null };
      let callCount = 0;
      const codes = await rebuild(
        server,
        { stream: 'a', loadPosition: () => position },
        (_, { end }) => {
          if (++callCount === 1) throw Object.assign(new Error('failed'), { code: 'own' });
          position.next = end;
        },
      );
      assert.deepEqual(codes, ['forgotten', 'own']);
    },
  },
  ...[
    { what: 'handled entries', before: 3, expected: [] },
    { what: 'an entry that has failed', before: 6, expected: ['forgotten'] },
  ].map(({ what, before, expected }) => ({
    title: `a rebuild of a stream has ${expected.length} reports after a trim of ${what}`,
    async run() {
      const server = await createServer(...Array.from({ length: 8 }, () => 'a'));
      let hasFailed = false;
      const handler: ConsumerHandler = entries => {
        if (hasFailed || !entries.some(({ seq }) => seq === 5)) return;
        hasFailed = true;
        trim(server, 'a', before);
        throw Object.assign(new Error('failed'), { code: 'own' });
      };
      const codes = await rebuild(server, { stream: 'a', limit: 2 }, handler);
      assert.deepEqual(codes, ['own', ...expected]);
    },
  })),
  {
    title: 'a consumer that continues reports no trim of the entries that it has handled',
    async run() {
      const server = await createServer('a', 'a');
      assert.deepEqual(await rebuild(server, { stream: 'a' }), []);
      server.run(put('a'));
      trim(server, 'a', 3);
      assert.deepEqual(await rebuild(server, { stream: 'a' }), []);
    },
  },
];
