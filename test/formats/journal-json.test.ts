import test from 'ava';
import { type PageItem, readItems, writeItems } from '../../src/formats/journal-json.ts';

const createItem = (fields: Partial<PageItem>): PageItem => ({
  seq: 1,
  term: 2,
  data: Buffer.from('{"data":12345678901234567890, "a":"]},"}'),
  wallMs: 0,
  stream: undefined,
  groupSize: undefined,
  ...fields,
});

const trace = '{"a":"b","data":"c","count":"1"}';
const items = [
  createItem({}),
  createItem({ seq: Number.MAX_SAFE_INTEGER, wallMs: 1_799_279_999_999, stream: 'orders/1' }),
  createItem({ wallMs: 8e15, stream: 'é😀\\,"data":,"trace":,', trace }),
  createItem({ stream: 'a"b', trace, groupSize: 2, data: Buffer.from('{"a":1} , {}') }),
  createItem({ stream: 'a\\', groupSize: 1 }),
  createItem({ seq: 2 ** 53 - 1, term: 2 ** 53 - 1, wallMs: 8e15, stream: '', groupSize: 10_000 }),
];

test('readItems returns exactly the items that writeItems was given', t => {
  t.deepEqual(readItems(writeItems(items)), items);
  for (const item of items) t.deepEqual(readItems(writeItems([item])), [item]);
  t.deepEqual(readItems(writeItems([])), []);
});

test('writeItems writes numbers, times, streams and traces as JSON.stringify does', t => {
  const parsed: object[] = JSON.parse(`[${writeItems(items)}]`);
  for (const [index, { seq, term, wallMs, stream, trace, groupSize: count }] of items.entries()) {
    const time = new Date(wallMs).toISOString();
    t.like(parsed[index], { seq, term, time, stream, count, trace: trace && JSON.parse(trace) });
  }
});
