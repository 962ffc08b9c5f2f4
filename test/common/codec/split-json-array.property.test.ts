import test from 'ava';
import * as fc from 'fast-check';
import { splitJsonArray } from '../../../src/common/codec/split-json-array.ts';

const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);
const split = (json: string): string[] => splitJsonArray(new TextEncoder().encode(json)).map(text);

test('splitJsonArray returns the exact source text of each element, including inner whitespace and large integers', t => {
  t.deepEqual(split(' [ {"a" : "x,]\\"}" } , {"n":12345678901234567890} ]\n'), [
    '{"a" : "x,]\\"}" }',
    '{"n":12345678901234567890}',
  ]);
  t.deepEqual(split('[]'), []);
  t.deepEqual(split('[[1,2],{"a":[{}]}]'), ['[1,2]', '{"a":[{}]}']);
});

test('splitJsonArray agrees with JSON.parse for arbitrary arrays', async t => {
  await t.notThrowsAsync(
    fc.assert(
      fc.property(fc.array(fc.jsonValue()), fc.nat(3), (values, indent) => {
        const json = JSON.stringify(values, undefined, indent);
        t.deepEqual(
          split(json).map(element => JSON.parse(element)),
          JSON.parse(json),
        );
      }),
      { numRuns: 300 },
    ),
  );
});

test('splitJsonArray splits at the right commas when long string elements contain commas, escaped quotes and backslashes', async t => {
  const strings = fc.string({
    unit: fc.constantFrom('x', '"', '\\', ','),
    minLength: 20,
    maxLength: 60,
  });
  await t.notThrowsAsync(
    fc.assert(
      fc.property(fc.array(strings), values => {
        t.deepEqual(
          split(JSON.stringify(values)),
          values.map(value => JSON.stringify(value)),
        );
      }),
      { numRuns: 1000 },
    ),
  );
});
