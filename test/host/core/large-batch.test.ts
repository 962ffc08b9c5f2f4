import assert from 'node:assert/strict';
import test from 'ava';
import * as fc from 'fast-check';
import { splitJsonArray } from '../../../src/common/codec/split-json-array.ts';
import { readStoredBatch } from '../../../src/common/codec/stored-json.ts';
import { Scheduler } from '../../../src/common/scheduling/scheduler.ts';
import { batchChunkBytes, readLargeBatch } from '../../../src/host/journal/journal-batch-reader.ts';
import { readPage } from '../../../src/host/journal/journal-page.ts';
import { journalSlot } from '../../../src/machines/journal/state.ts';

const toText = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');
const createBatch = (text: string) => {
  const data = Buffer.from(text);
  return { index: 1, term: 1, wallMs: 1, firstSeq: 1, count: readStoredBatch(data).length, data };
};
const createEntries = (count: number): string[] =>
  Array.from({ length: count }, (_, id) => JSON.stringify({ id, text: '],"{\\', list: [1, 2] }));

/** A server whose archive holds one batch. Every step ends its time slice, so yields count steps. */
function createServer(text: string, expiredBefore = 0) {
  const batch = createBatch(text);
  const counts = { steps: 0, items: 0 };
  let nowMs = 0;
  const scheduler = new Scheduler({
    nowMs: () => (nowMs += 10),
    atNextIteration: run => {
      counts.steps += 1;
      setImmediate(run);
    },
    afterCallbacks: setImmediate,
  });
  const timers = {
    after: () => () => undefined,
    scheduler,
    slice: () => () => true,
    yieldToEventLoop: async () => {
      counts.steps += 1;
    },
  };
  const archive = {
    ...{ firstSeq: 1, lastSeq: batch.count, expiredBefore, committedBefore: expiredBefore },
    hold: () => () => undefined,
    async *read() {
      yield batch;
    },
  };
  const state = { states: { journal: { ...journalSlot.create(), lastSeq: batch.count } } };
  const read = async (from: number, limit: number, isGrouped = false): Promise<string[]> => {
    const range = { from, limit, throughSeq: batch.count, isGrouped };
    const { entries } = await readPage({ state, archive, timers } as never, range);
    counts.items = entries.length;
    return entries.flatMap(({ seq, data, groupSize: count }) => {
      const elements =
        count === undefined ? [data] : splitJsonArray(Buffer.from(`[${toText(data)}]`, 'latin1'));
      assert.equal(elements.length, count ?? 1);
      return elements.map((element, index) => `${seq + index} ${toText(element)}`);
    });
  };
  const expected = readStoredBatch(batch.data).map((data, index) => `${index + 1} ${toText(data)}`);
  return { batch, counts, timers, read, expected };
}

test('concurrent reads of a large batch index it once, and each splits only the chunks that it returns', async t => {
  const { batch, counts, read, expected } = createServer(`[${createEntries(50_000)}]`);
  const chunkCount = batch.data.length / batchChunkBytes;
  const starts = Array.from({ length: 20 }, (_, index) => 1 + 2500 * index);
  const pages = await Promise.all(starts.map(from => read(from, 10)));
  t.deepEqual(
    pages,
    starts.map(from => expected.slice(from - 1, from + 9)),
  );
  t.true(
    counts.steps >= chunkCount && counts.steps <= chunkCount + 2 * starts.length,
    `${counts.steps}`,
  );
});

test('a part of a large batch is about one chunk', async t => {
  const { batch, timers } = createServer(`[${createEntries(10_000)}]`);
  let count = 0;
  for await (const { offset, payloads } of readLargeBatch({ server: {}, timers }, batch, 0)) {
    t.is(offset, count);
    t.true(Buffer.concat(payloads).length < batchChunkBytes + 100);
    count += payloads.length;
  }
  t.is(count, batch.count);
});

test('a read starts at the first retained entry of a large batch', async t => {
  const { read, expected } = createServer(`[${createEntries(10_000)}]`, 7001);
  t.deepEqual(await read(1, 3), expected.slice(7000, 7003));
});

test('a large batch gives the same entries in chunks as whole, even if it is malformed', async t => {
  const valid = ` [ ${createEntries(4000).join(' ,\n')} ] `;
  const edits = fc.array(
    fc.tuple(fc.integer({ min: 0, max: valid.length }), fc.constantFrom(...',[]{}"\\x ', ',,', '')),
    { maxLength: 2 },
  );
  const property = fc.property(edits, fc.nat(3000), async (changes, skipped) => {
    const text = changes.reduce(
      (edited, [at, inserted]) => edited.slice(0, at) + inserted + edited.slice(at + 1),
      valid,
    );
    const { read, expected } = createServer(text);
    for (const isGrouped of [false, true])
      t.is(
        (await read(skipped + 1, 10_000, isGrouped)).join('\n'),
        expected.slice(skipped, skipped + 10_000).join('\n'),
      );
  });
  await fc.assert(property, { seed: 1, numRuns: 25 });
});

test('a grouped read does not split a batch that is larger than a page', async t => {
  const { read, expected, counts } = createServer(
    `[${Array(60).fill(`{"a":"${'x'.repeat(100_000)}"}`)}]`,
  );
  t.true((await read(1, 100, true)).join() === expected.join());
  t.is(counts.items, 1);
  t.true((await read(1, 100)).length < 60);
});

test('a grouped read returns any range of a batch as one item, even if the batch is malformed', async t => {
  for (const text of [` [ ${createEntries(5).join(' ,')} ] `, '[{},{a},{},{"b":},{}]']) {
    const { read, expected, counts } = createServer(text);
    for (let from = 1; from <= 5; from += 1) {
      for (let limit = 1; limit <= 6; limit += 1) {
        t.deepEqual(await read(from, limit, true), expected.slice(from - 1, from - 1 + limit));
        t.is(counts.items, 1);
      }
    }
  }
});
