import assert from 'node:assert/strict';
import { StreamMap } from '../../../src/machines/journal/stream-map.ts';
import type { StreamRecord } from '../../../src/machines/journal/stream-rows.ts';
import { toNameRange } from '../../../src/machines/journal/streams.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import type { Case } from '../../fixtures/cases.ts';

const uuid = '0a1b2c3d-4e5f-6789-abcd-ef0123456789';
/** UTF-16 and UTF-8 order the last two differently. */
const prefixes = ['', 'a', 'a/', 'b', 'ÿ', uuid, 'x'.repeat(140), '\uffff', '😀'] as const;

function drawName(random: Random): string {
  const digits = random.below(300).toString(16).padStart(3, '0');
  const id = digits + uuid.slice(3);
  const ending = random.pick([
    digits,
    id,
    id.toUpperCase(),
    id.slice(0, -1),
    `${id}é${id}`,
  ] as const);
  return random.pick(prefixes) + ending;
}

const sortByName = (records: Iterable<StreamRecord>): StreamRecord[] =>
  [...records].sort((a, b) => (a.name < b.name ? -1 : 1));

function removeEnded(map: StreamMap, prefix: string, before: number) {
  const steps = [...map.withoutEnded(toNameRange({ prefix }), before)];
  return { rest: steps.at(-1)?.rest ?? map, removed: steps.flatMap(step => step.removed) };
}

function assertEqual(
  map: StreamMap,
  model: ReadonlyMap<string, StreamRecord>,
  random: Random,
): void {
  const records = sortByName(model.values());
  assert.deepEqual([...map.values()], records);
  const restored = StreamMap.empty.withLater(records);
  const characterCount = records.reduce((sum, { name }) => sum + name.length, 0);
  assert.deepEqual(
    [map.size, map.weigh(16), map.weigh(17)],
    [model.size, 120 * model.size + 2 * characterCount, restored.weigh(17)],
  );
  for (const prefix of [...prefixes, drawName(random)]) {
    const count = records.filter(({ name }) => name.startsWith(prefix)).length;
    const range = toNameRange({ prefix });
    assert.deepEqual([map.hasAny(range), map.estimateCount(range) > 0], [count > 0, count > 0]);
    const [first] = map.values(prefix);
    assert.deepEqual(
      first,
      records.find(({ name }) => name >= prefix),
    );
  }
}

function compareWithModel(seed: number): void {
  const random = new Random(seed);
  const model = new Map<string, StreamRecord>();
  let [map, seq] = [StreamMap.empty, random.pick([0, 2 ** 32, 2 ** 52] as const)];
  for (let round = 0; round < 12; round += 1) {
    const [earlierMap, earlierRecords] = [map, sortByName(model.values())];
    for (let count = random.pick([3, 100, 1500] as const); count > 0; count -= 1) {
      const name = drawName(random);
      assert.deepEqual(map.get(name), model.get(name));
      seq += 1;
      const record = { name, first: model.get(name)?.first ?? seq, last: seq };
      model.set(name, record);
      map = map.with(record);
    }
    const prefix = random.chance(0.4) ? '' : random.pick(prefixes);
    const before = seq + 1 - random.pick([0, 20, 300, 2000] as const);
    const { rest, removed } = removeEnded(map, prefix, before);
    const ended = [...model.values()].filter(
      ({ name, last }) => name.startsWith(prefix) && last < before,
    );
    assert.deepEqual(sortByName(removed), sortByName(ended));
    for (const { name } of ended) model.delete(name);
    assertEqual(rest, model, random);
    assert.deepEqual([...earlierMap.values()], earlierRecords);
    map = random.chance(0.2) ? StreamMap.empty.withLater([...rest.values()]) : rest;
  }
}

export const streamMapCases: readonly Case[] = [
  ...[1, 2, 3, 4, 5, 6].map(seed => ({
    title: `the packed streams of seed ${seed} equal a plain map through appends, trims and restores`,
    run: () => compareWithModel(seed),
  })),
  {
    title: 'a stream is not found within the row of another one',
    run() {
      // The row of the first name holds the length 32, followed by the second name.
      const [outer, inner] = [`a ${'x'.repeat(32)}`, 'x'.repeat(32)];
      const map = StreamMap.empty.with({ name: outer, first: 1, last: 1 });
      assert.equal(map.get(inner), undefined);
      assert.equal(map.with({ name: inner, first: 2, last: 3 }).get(inner)?.last, 3);
    },
  },
  {
    title: 'a search for ended streams takes short steps although it finds none',
    run() {
      const names = Array.from({ length: 10_000 }, (_, at) => String(at).padStart(5, '0'));
      const map = StreamMap.empty.withLater(names.map(name => ({ name, first: 5, last: 5 })));
      const countSteps = (): number => [...map.withoutEnded(toNameRange({}), 5)].length;
      assert.ok(countSteps() >= 10);
      assert.equal(countSteps(), 0);
    },
  },
  {
    title: 'the weight of a stream is fixed for each feature level',
    run() {
      const weigh = (name: string): number[] =>
        [16, 17].map(level => StreamMap.empty.with({ name, first: 1, last: 2 }).weigh(level));
      assert.deepEqual([uuid, `orders/${uuid}`, uuid.toUpperCase(), 'é😀'].map(weigh), [
        [192, 33],
        [206, 40],
        [192, 52],
        [126, 22],
      ]);
    },
  },
];
