import assert from 'node:assert/strict';
import { withTrace } from '../../../src/api/journal/append-operation.ts';
import { isHole } from '../../../src/formats/journal-batch.ts';
import { readItems, writeItems } from '../../../src/formats/journal-json.ts';
import type { PageRequest } from '../../../src/host/journal/journal-page.ts';
import { getJournalState } from '../../../src/host/journal/journal-reader.ts';
import { readJsonPage } from '../../../src/host/journal/json-page.ts';
import { PageCache } from '../../../src/host/journal/page-cache.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import type { Case } from '../../fixtures/cases.ts';
import { createServer, deleteStream, put, read } from '../core/stream-cases.ts';
import type { JournalFixture } from './journal-fixture.ts';

const streams = ['a/1', 'a/2', 'b'] as const;
const getLastSeq = (server: JournalFixture): number => getJournalState(server.state).lastSeq;

const readCached = (server: JournalFixture, request: Partial<PageRequest>, withheldBytes = 0) =>
  readJsonPage(
    server.sources,
    server.pages,
    { from: 1, limit: 10_000, throughSeq: getLastSeq(server), ...request },
    withheldBytes,
  );

const readSeqs = async (server: JournalFixture, request: Partial<PageRequest>) =>
  readItems((await readCached(server, request)).json).map(({ seq }) => seq);

function append(server: JournalFixture, stream: string | undefined, count = 1, textLength = 0) {
  const first = getLastSeq(server) + 1;
  const text = 'x'.repeat(textLength);
  const objects = Array.from({ length: count }, (_, offset) => ({ n: first + offset, text }));
  return put(stream, { count, data: Buffer.from(JSON.stringify(objects)) });
}

const trimStream = (name: string, before: number, isPrefix = false): Operation => ({
  op: 'journal.trimStreams',
  name,
  isPrefix,
  before,
});

const trimDefaultGroup = (server: JournalFixture, before: number): void =>
  server.runAsLeader({
    op: 'journal.trimGroup',
    ...{ group: '', before, ruleVersion: 0, isWholePrefix: false, unread: [] },
  });

const removals: Readonly<Record<string, (server: JournalFixture, before: number) => unknown>> = {
  'a trim': (server, before) => server.trim(before),
  'a trim of a stream': (server, before) => server.run(trimStream('a/1', before)),
  'a deletion': server => server.run(deleteStream('a/1')),
  'a trim of a prefix': (server, before) => server.run(trimStream('a/', before, true)),
  'an expiry': (server, before) => server.runAsLeader({ op: 'journal.expire', before }),
  'a step of a limit': trimDefaultGroup,
  'a lost range': (server, before) =>
    server.run({ op: 'journal.declareLost', firstSeq: before, lastSeq: before + 1 }),
  'an erasure': server => server.erase(),
  'a restore': server => server.run({ op: 'journal.skipNumbers', through: getLastSeq(server) + 5 }),
};

/** Counts the entries that reads take from the log. */
function countLogReads(server: JournalFixture): { count: number } {
  const reads = { count: 0 };
  const { log } = server;
  const [readEntries, readParts] = [log.read.bind(log), log.readParts.bind(log)];
  log.read = async range => {
    const entries = await readEntries(range);
    reads.count += entries.length;
    return entries;
  };
  log.readParts = parts => {
    reads.count += parts.length;
    return readParts(parts);
  };
  return reads;
}

function change(random: Random, server: JournalFixture, largeShare: number): unknown {
  server.wallMs += random.below(1000);
  if (random.chance(0.03)) return server.save();
  if (random.chance(0.04))
    return random.pick(Object.values(removals) as [(typeof removals)[string]])(
      server,
      1 + random.below(Math.ceil(getLastSeq(server) / 2) + 1),
    );
  const textLength = random.chance(largeShare) ? random.pick([30_000, 400_000] as const) : 0;
  const stream = random.chance(0.9) ? random.pick(streams) : undefined;
  const operation = append(server, stream, random.pick([1, 1, 2, 5] as const), textLength);
  return server.run(random.chance(0.1) ? withTrace(operation as never, '{"a":"b"}') : operation);
}

function createRequest(random: Random, server: JournalFixture): Partial<PageRequest> {
  const isDescending = random.chance(0.3);
  const start = isDescending ? Number.MAX_SAFE_INTEGER : 1;
  const stream = random.chance(0.7) ? random.pick(streams) : undefined;
  return {
    from: random.chance(0.5) ? start : 1 + random.below(getLastSeq(server) + 2),
    limit: random.pick([0, 1, 1, 2, 3, 7, 1000, 1000] as const),
    stream,
    prefix: stream === undefined && random.chance(0.2) ? 'a/' : undefined,
    sinceMs: random.chance(0.05) ? random.below(server.wallMs) : undefined,
    isDescending,
    isGrouped: random.chance(0.4),
  };
}

/** Returns the number of hits. */
async function comparePages(seed: number): Promise<number> {
  const random = new Random(seed);
  const server = await createServer();
  const maxBytes = random.pick([6000, 100_000, 1e8] as const);
  server.pages = new PageCache(maxBytes, server.counters);
  // Entries that exceed a block or a run make a seed slow.
  const largeShare = seed % 10 === 0 ? 0.03 : 0;
  for (let step = 0; step < 400; step += 1) {
    if (random.chance(0.35)) {
      // Reads that overlap the change, and each other, must leave only correct runs behind.
      const overlapping = Array.from({ length: random.below(3) }, () =>
        readCached(server, createRequest(random, server), random.pick([0, 0, 500] as const)),
      );
      await Promise.all([change(random, server, largeShare), ...overlapping]);
    }
    const request = createRequest(random, server);
    const { json, truncatedStream, lost, ...bounds } = await readCached(server, request);
    const { entries, ...expected } = await read(server, request);
    const text = writeItems(entries.filter(entry => !isHole(entry))).toString();
    const label = `seed ${seed}, step ${step}: ${JSON.stringify(request)}`;
    assert.deepEqual(bounds, expected, label);
    assert.ok((truncatedStream ?? lost) === undefined || expected.isTruncated, label);
    assert.ok(Buffer.from(json).toString() === text, label);
    assert.ok(server.pages.sizeBytes <= maxBytes, label);
  }
  return server.counters.pageCacheHits;
}

export const pageCacheCases: readonly Case[] = [
  {
    title: 'cached and uncached pages are equal across appends, trims, erasures and restores',
    async run() {
      let hitCount = 0;
      for (let seed = 1; seed <= 20; seed += 1) hitCount += await comparePages(seed);
      assert.ok(hitCount > 1000, `only ${hitCount} hits`);
    },
  },
  ...Object.entries(removals).map(([name, remove]) => ({
    title: `${name} empties the cache, and a read that began earlier stores nothing`,
    async run() {
      const server = await createServer('a/1', 'a/1', 'b');
      await readCached(server, { stream: 'b' });
      assert.ok(server.pages.sizeBytes > 0);
      const earlier = readCached(server, { stream: 'a/1' });
      remove(server, 2);
      assert.equal(server.pages.sizeBytes, 0);
      await earlier;
      assert.equal(server.pages.sizeBytes, 0);
    },
  })),
  {
    title: 'a restore empties the cache even if it leaves the count of removals unchanged',
    async run() {
      const server = await createServer('a/1', 'b');
      // Repeated steps of a limit move the count of removals past the last entry.
      for (let count = 0; count < 3; count += 1) trimDefaultGroup(server, 2);
      await readCached(server, { stream: 'b' });
      assert.ok(server.pages.sizeBytes > 0);
      const { removalCount } = getJournalState(server.state);
      assert.equal(server.run({ op: 'journal.skipNumbers', through: removalCount }), undefined);
      assert.equal(server.pages.sizeBytes, 0);
    },
  },
  {
    title: 'a later deletion drops only the runs and blocks that can hold its stream',
    async run() {
      const server = await createServer('first');
      server.run(deleteStream('first'), append(server, 'b', 40), append(server, 'a/1'));
      const readAll = async (requests: readonly Partial<PageRequest>[]): Promise<number> => {
        for (const request of [...requests, ...requests]) await readCached(server, request);
        return server.pages.sizeBytes;
      };
      const keptBytes = await readAll([{ stream: 'b' }, { from: 2, limit: 1 }]);
      const own = [{ stream: 'a/1' }, { stream: 'a/1', isGrouped: true }, { from: 42, limit: 1 }];
      assert.ok(keptBytes > 0 && (await readAll(own)) > keptBytes);
      server.run(append(server, 'a/1'));
      const earlier = readCached(server, { stream: 'a/1' });
      server.run(deleteStream('a/1'));
      await earlier;
      assert.equal(server.pages.sizeBytes, keptBytes);
      server.run(trimStream('b', 5, true));
      assert.equal(server.pages.sizeBytes, 0);
    },
  },
  {
    title: 'expired entries that a server still serves are not cached',
    async run() {
      const server = await createServer(undefined, undefined, undefined);
      server.runAsLeader({ op: 'journal.expire', before: 3 });
      for (const from of [1, 2])
        assert.deepEqual(await readSeqs(server, { from, limit: 1 }), [from]);
      assert.equal(server.pages.sizeBytes, 0);
    },
  },
  {
    title: 'after an append, a read of a stream fetches only the new entries',
    async run() {
      for (const order of [{ isGrouped: true }, { isDescending: true, from: 99 }]) {
        const server = await createServer('b', 'a/1', 'b', 'b');
        const request = { stream: 'b', ...order };
        await readCached(server, request);
        const reads = countLogReads(server);
        await readCached(server, request);
        assert.equal(reads.count, 0);
        server.run(append(server, 'b'));
        reads.count = 0;
        assert.deepEqual(
          (await readSeqs(server, request)).sort((a, b) => a - b),
          [1, 3, 4, 5],
        );
        assert.equal(reads.count, 1);
        assert.deepEqual([server.counters.pageCacheHits, server.counters.pageCacheMisses], [1, 2]);
      }
    },
  },
  {
    title: 'the second read of one entry caches its block, unless the entries are large',
    async run() {
      const server = await createServer();
      for (let count = 0; count < 64; count += 1)
        server.run(append(server, undefined, 1, count < 32 ? 0 : 10_000));
      for (const from of [5, 40]) await readCached(server, { from, limit: 1 });
      assert.equal(server.pages.sizeBytes, 0);
      for (const from of [6, 41]) await readCached(server, { from, limit: 1 });
      const reads = countLogReads(server);
      assert.deepEqual(await readSeqs(server, { from: 31, limit: 2 }), [31, 32]);
      assert.equal(reads.count, 0);
      assert.deepEqual(await readSeqs(server, { from: 60, limit: 1 }), [60]);
      assert.equal(reads.count, 1);
    },
  },
  {
    title: 'a large page is withheld whether or not it is cached',
    async run() {
      const server = await createServer('b', 'b', 'b');
      for (let count = 0; count < 2; count += 1) {
        const { json, next } = await readCached(server, { stream: 'b' }, 100);
        assert.deepEqual([json.length, next], [0, 1]);
      }
      assert.equal(server.counters.pageCacheHits, 1);
    },
  },
];
