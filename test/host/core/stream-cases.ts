import assert from 'node:assert/strict';
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { withTrace } from '../../../src/api/journal/append-operation.ts';
import { getJournalEpoch } from '../../../src/host/journal/journal-epoch.ts';
import { type PageRequest, readPage } from '../../../src/host/journal/journal-page.ts';
import { rejectIfRestored, startRead } from '../../../src/host/journal/journal-queries.ts';
import { getJournalState, readBatches } from '../../../src/host/journal/journal-reader.ts';
import { JournalWatch } from '../../../src/host/journal/journal-watch.ts';
import { beginHistory } from '../../../src/machines/journal/histories.ts';
import { formatTransaction } from '../../../src/machines/runtime/encoding/command-text.ts';
import { parseCommandLine } from '../../../src/machines/runtime/encoding/parse-command-text.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { singleOperation, transactionCost } from '../../../src/machines/runtime/transaction.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import type { ModelJournalEntry } from '../../../src/simulation/models/journal-data.ts';
import { randomJournalFilter } from '../../../src/simulation/models/journal-generators.ts';
import { selectModelEntries } from '../../../src/simulation/models/journal-model.ts';
import type { Case } from '../../fixtures/cases.ts';
import { until } from '../../fixtures/until.ts';
import { floorAt } from '../../storage/archive/floors.ts';
import { JournalFixture } from '../journal/journal-fixture.ts';

export const put = (stream: string | undefined, fields: object = {}) =>
  ({
    op: stream === undefined ? 'journal.append' : 'journal.appendToStream',
    ...{ batchId: 'replayed', count: 1, data: Buffer.from('[{}]'), stream, ...fields },
  }) as Operation;
export const open = (fields = {}) =>
  ({ op: 'journal.openConsumer', name: 'c', next: 0, ...fields }) as Operation;
export const deleteStream = (stream: string, fields = {}): Operation => ({
  op: 'journal.deleteStream',
  ...{ stream, after: undefined, history: undefined, force: false, ...fields },
});
const move = (fields: object) =>
  ({ op: 'journal.moveConsumer', name: 'c', ...fields }) as Operation;

export async function createServer(...streams: readonly (string | undefined)[]) {
  const server = await JournalFixture.create();
  server.raiseLevel();
  for (const stream of streams) server.run(put(stream));
  return server;
}

export const read = (server: JournalFixture, request: Partial<PageRequest>) =>
  readPage(server.sources, {
    from: 1,
    limit: 10_000,
    throughSeq: getJournalState(server.state).lastSeq,
    ...request,
  });
export const readSeqs = async (...args: Parameters<typeof read>) =>
  (await read(...args)).entries.map(({ seq }) => seq);
const listIndexes = ({ disk }: JournalFixture) =>
  disk.paths().filter(path => path.endsWith('.idx'));

function appendRandomly(random: Random, server: JournalFixture, model: ModelJournalEntry[]): void {
  // The clock also goes back.
  server.wallMs += random.below(300) - 100;
  const operations = Array.from({ length: 1 + random.below(3) }, () => {
    const stream = random.pick([undefined, 'a', 'a/1', 'a/2', 'b', 'é']);
    const count = random.chance(0.02) ? 70 : 1 + random.below(3);
    const texts = Array.from(
      { length: count },
      (_, at) => `{"${model.length + at}":"${'x'.repeat(random.below(2500))}"}`,
    );
    const trace = model.length % 3 === 0 ? `{"é":"${'t'.repeat(model.length % 200)}"}` : undefined;
    for (const text of texts)
      model.push({ seq: model.length + 1, wallMs: server.wallMs, stream, trace, text });
    return withTrace(put(stream, { count, data: Buffer.from(`[${texts.join()}]`) }), trace);
  });
  server.run(...operations);
}

async function disturb(random: Random, server: JournalFixture): Promise<void> {
  const { firstSeq, lastSeq } = getJournalState(server.state);
  if (random.chance(0.1)) await server.save();
  if (random.chance(0.03)) await server.restart();
  if (random.chance(0.03)) {
    server.trim(Math.min(lastSeq, firstSeq + random.below(30)));
    await server.compactAfterSnapshot();
    await server.archive.rewriteOldestFile();
  }
  for (const path of listIndexes(server).filter(() => random.chance(0.03))) {
    const content = server.disk.content(path);
    const offset = random.below(content.length);
    content[offset] = (content[offset] ?? 0) ^ 4;
    if (random.chance(0.3)) server.disk.remove(path);
    else server.disk.overwrite(path, content);
  }
}

async function checkRandomRead(random: Random, server: JournalFixture, model: ModelJournalEntry[]) {
  const request = {
    ...randomJournalFilter(random, server.wallMs),
    from: 1 + random.below(model.length + 2),
    isDescending: random.chance(0.5),
  };
  const actual: ModelJournalEntry[] = [];
  for (let from: number | undefined = request.from; from !== undefined;) {
    const reading = read(server, { ...request, from, limit: 1 + random.below(80) });
    if (random.chance(0.05)) await server.save();
    const page = await reading;
    for (const { seq, wallMs, stream, trace, data } of page.entries)
      actual.push({ seq, wallMs, stream, trace, text: Buffer.from(data).toString() });
    from = page.next;
  }
  return [
    actual,
    selectModelEntries(model.slice(getJournalState(server.state).firstSeq - 1), request),
  ] as const;
}

export const streamCases: readonly Case[] = [
  {
    title: 'a grouped read validates the batches from before level 15, and no others',
    async run() {
      const server = await JournalFixture.create();
      // Only a leader up to 0.3.0 appends this. A read that validates it changes it.
      const malformed = put(undefined, { data: Buffer.from('[{a}]') });
      const listValidated = async () =>
        (await read(server, { isGrouped: true })).entries.map(
          ({ data }) => Buffer.from(data).toString() !== '{a}',
        );
      server.run(malformed);
      server.raiseLevel();
      assert.deepEqual(await listValidated(), [true]);
      server.run(malformed, malformed);
      await server.save();
      await server.restart();
      assert.deepEqual(await listValidated(), [true, false, false]);
    },
  },
  {
    title:
      'a conditional append needs the last number of its stream, also after a snapshot and a trim',
    async run() {
      const server = await createServer('a', 'b', undefined);
      assert.equal(server.run(put('c', { after: 0 }), put('a', { after: 3 })), 'streamConflict 1');
      await server.save();
      await server.restart();
      assert.equal(server.run(put('a', { after: 0 })), 'streamConflict 1');
      assert.equal(server.run(put('c', { after: 0 }), put('c', { after: 4 })), undefined);
      server.trim(2);
      assert.deepEqual(
        [16, 17].map(level => getJournalState(server.state).streams.weigh(level)),
        [2 * 122, 2 * 17],
      );
      assert.equal(server.run(put('a', { after: 1 })), 'streamConflict 0');
      assert.equal(server.run(put('b', { after: 2 })), undefined);
    },
  },
  {
    title: 'a consumer moves only from the expected position, and keeps its filter',
    async run() {
      const server = await createServer('a', 'a');
      assert.equal(server.run(move({ next: 1 })), 'consumerNotFound c');
      assert.equal(server.run(open(), move({ from: 0, next: 3 })), undefined);
      await server.save();
      await server.restart();
      assert.equal(
        server.run(open(), put('effect'), move({ from: 0, next: 3 })),
        'consumerMoved 3',
      );
      assert.equal(server.run(move({ next: 4 })), 'futurePosition 3');
      assert.equal(server.run(open({ prefix: 'a' })), 'consumerFilter');
      assert.equal(
        server.run(...Array.from({ length: 1000 }, (_, at) => open({ name: `c${at}` }))),
        'tooManyConsumers 1000',
      );
    },
  },
  {
    title: 'a number that a restore took back is refused by reads, tails, appends and consumers',
    async run() {
      const server = await createServer('a', 'a');
      server.state.states = {
        ...server.state.states,
        journal: beginHistory(getJournalState(server.state), 7),
      };
      server.run(open(), put('a'), put('a'));
      const select = async (from: number, history: string, isDescending = false) =>
        (await startRead(server.sources, server.pages, { from, history, isDescending, limit: 9 })())
          .restored;
      assert.equal(await select(3, '0'), undefined);
      assert.deepEqual(await select(3, '0', true), { lastShared: 2 });
      assert.deepEqual(await select(4, '0'), { lastShared: 2 });
      assert.deepEqual(await select(2, 'other'), { lastShared: undefined });
      assert.equal(await select(5, '7'), undefined);
      assert.equal(rejectIfRestored(server.state, '0')?.reason, 'restored');
      assert.equal(server.run(put('a', { after: 4, history: '0' })), 'streamRestored 4');
      assert.equal(server.run(move({ from: 0, next: 4, history: '0' })), 'consumerRestored');
      assert.equal(server.run(move({ from: 0, next: 3, history: '0' })), undefined);
    },
  },
  {
    title: "the journal's epoch changes with each trim, expiry and restore, and not with appends",
    async run() {
      const server = await createServer('a', 'a', 'b', 'b', 'c', 'c');
      const epochs = new Set<string>();
      const isNew = (): boolean => epochs.size < epochs.add(getJournalEpoch(server.sources)).size;
      isNew();
      server.run(put('d'));
      await server.save();
      assert.ok(!isNew());
      server.trim(2);
      assert.ok(isNew());
      server.run({ op: 'journal.trimStreams', name: 'c', isPrefix: false, before: 6 });
      assert.ok(isNew());
      server.archive.expireBefore(floorAt(3));
      assert.ok(isNew());
      server.run({ op: 'journal.expire', before: 4 });
      assert.ok(isNew());
      const journal = beginHistory(getJournalState(server.state), 7);
      server.state.states = { ...server.state.states, journal };
      assert.ok(isNew());
    },
  },
  {
    title: "a stream is forgotten through the log after the leader's retention has dropped it",
    async run() {
      const [leader, follower] = [await createServer('a', 'b'), await createServer('a', 'b')];
      leader.archive.expireBefore(floorAt(2));
      assert.equal(leader.run(put('a', { after: 0 })), 'streamConflict 1');
      follower.run({ op: 'journal.forgetStreams', before: 2 });
      assert.deepEqual(
        [...getJournalState(follower.state).streams.values()],
        [{ name: 'b', first: 2, last: 2 }],
      );
      assert.deepEqual(await read(follower, { stream: 'a' }), {
        entries: [],
        next: undefined,
        firstKept: 2,
        isTruncated: false,
      });
    },
  },
  {
    title: 'a long read outlives compactions, a trim and the rewrite of a file',
    async run() {
      const server = await createServer('a', 'a', 'a');
      await server.save();
      server.run(put('a'), put('a'));
      const seqs: number[] = [];
      await assert.doesNotReject(async () => {
        for await (const { firstSeq } of readBatches(server.sources, 2)) {
          seqs.push(firstSeq);
          server.run(put('a'));
          server.trim(6);
          await server.compactAfterSnapshot();
          await server.archive.rewriteOldestFile();
        }
      });
      assert.deepEqual(seqs, [2, 3, 4, 5]);
    },
  },
  {
    title: 'a repeated trim is admitted as a cheap write, and visits no stream',
    async run() {
      const server = await createServer(undefined, 'a', 'b', 'c');
      const { state } = server.sources;
      server.trim(2);
      const getCost = (before: number) =>
        transactionCost(state.states, singleOperation({ op: 'journal.trim', before }));
      assert.deepEqual([getCost(2), getCost(3)], [1, 2]);
      getJournalState(state).streams.withoutEnded = () => assert.fail('the streams were visited');
      server.trim(2);
    },
  },
  {
    title: 'a filtered read fails at a damaged file, and an index is deleted with its file',
    async run() {
      const server = await createServer('secret', 'a');
      await server.save();
      assert.deepEqual(await readSeqs(server, { stream: 'a' }), [2]);
      server.trim(2);
      await server.compactAfterSnapshot();
      await server.archive.rewriteOldestFile();
      assert.deepEqual(
        server.disk.paths().filter(path => server.disk.content(path).includes('secret')),
        [],
      );
      assert.deepEqual(await readSeqs(server, { prefix: '' }), [2]);
      const [path = ''] = server.archiveFiles;
      const content = server.disk.content(path);
      server.disk.overwrite(path, content.fill('1', content.length - 3, content.length - 1));
      await server.restart();
      for (const filter of [{ stream: 'a' }, { sinceMs: 0 }])
        await assert.rejects(read(server, filter), { name: 'UnreadableJournalError' });
    },
  },
  {
    title: 'a tail of a quiet stream reads nothing while other streams are busy',
    async run() {
      for (const filter of [{ stream: 'quiet' }, { prefix: 'q' }]) {
        const server = await createServer('quiet');
        const messages: number[][] = [];
        const send = (entries: readonly { seq: number }[]) =>
          messages.push(entries.map(({ seq }) => seq));
        const watcher = { isClosed: false, waitingBytes: 0, send, end: () => assert.fail() };
        const watch = new JournalWatch(watcher, server.sources, {
          filter,
          after: 1,
          onFailure: assert.ifError,
        });
        for (const stream of ['busy', undefined, 'busy', 'quiet']) {
          server.run(put(stream));
          watch.advance();
          await yieldToEventLoop();
        }
        await until('a message', () => messages.length > 0);
        assert.deepEqual(messages, [[5]]);
      }
    },
  },
  {
    title:
      'the index finds streams and prefixes among thousands of names, also if it cannot be saved',
    async run() {
      const server = await createServer();
      const names = Array.from({ length: 3000 }, (_, at) => `s/${(at * 7) % 2900}`);
      for (const start of [0, 1000, 2000])
        server.run(...names.slice(start, start + 1000).map(name => put(name)));
      await server.save();
      const openFile = server.disk.openLogFile.bind(server.disk);
      server.disk.openLogFile = path =>
        path.endsWith('.idx') ? Promise.reject(new Error('the disk is full')) : openFile(path);
      const find = (matches: (name: string) => boolean) =>
        names.flatMap((name, at) => (matches(name) ? [at + 1] : []));
      for (const text of ['a', 's/', 's/0', 's/1', 's/14', 's/1228', 's/2899', 's/999', 't']) {
        assert.deepEqual(
          await readSeqs(server, { stream: text }),
          find(name => name === text),
        );
        assert.deepEqual(
          await readSeqs(server, { prefix: text }),
          find(name => name.startsWith(text)),
        );
      }
    },
  },
  {
    title: 'logs.txt replays streams and consumers',
    run() {
      for (const operation of [
        put('a "b"', { after: 3 }),
        open({ prefix: 'a' }),
        move({ next: 2, from: 0 }),
      ]) {
        const line = formatTransaction(singleOperation(operation));
        const parsed = parseCommandLine(`${line} 1`);
        const replayed: Record<string, unknown> = Object(
          parsed?.type === 'transact' && parsed.transaction.success[0],
        );
        for (const [name, value] of Object.entries(operation))
          assert.deepEqual(
            name === 'data' ? Buffer.from(replayed[name] as Uint8Array) : replayed[name],
            value,
          );
      }
    },
  },
  {
    title:
      'reads by stream, prefix and time equal a scan, through compactions, trims and damaged indexes',
    async run() {
      for (let seed = 1; seed <= 6 * Number(process.env['FUZZ_SCALE'] ?? 1); seed += 1) {
        const [random, server] = [new Random(seed), await createServer()];
        const model: ModelJournalEntry[] = [];
        server.wallMs = 100_000;
        for (let step = 0; step < 60; step += 1) {
          appendRandomly(random, server, model);
          await disturb(random, server);
          assert.deepEqual(
            ...(await checkRandomRead(random, server, model)),
            `seed ${seed}, step ${step}`,
          );
        }
      }
    },
  },
];
