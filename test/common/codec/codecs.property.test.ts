import test from 'ava';
import * as fc from 'fast-check';
import { MalformedBytes } from '../../../src/common/codec/byte-reader.ts';
import { type Codec, decode, encode } from '../../../src/common/codec/codec.ts';
import {
  byteString,
  bytes,
  count,
  enumeration,
  fields,
  flag,
  float,
  identifier,
  integer,
  list,
  oneOf,
  optional,
  refined,
  text,
  UnknownVariant,
} from '../../../src/common/codec/codecs.ts';
import { checkCanonical, checkRoundTrip } from './codec-check.ts';

const even = refined(count(), value => value % 2 === 0, 'an odd number');
const codecs: Readonly<Record<string, Codec<unknown>>> = {
  count: count(),
  'count within bounds': count({ min: 2, max: 1000 }),
  integer,
  float,
  flag,
  text: text({ min: 1, max: 200 }),
  identifier: identifier({ max: 200 }),
  byteString: byteString({ max: 500 }),
  bytes: bytes({ max: 500 }),
  word: enumeration('a', 'b'),
  optional: optional(count()),
  list: list(text({ max: 20 }), { max: 3 }),
  fields: fields({ a: count(), b: optional(text({ max: 9 })), c: fields({}) }),
  refined: even,
  oneOf: oneOf<{ readonly is: string }>('is', {
    one: { code: 1, shape: fields({ a: count() }) },
    two: { code: 2, shape: fields({ b: list(identifier({ max: 20 })) }) },
  }),
};

for (const [name, codec] of Object.entries(codecs)) {
  test(`${name} codec: values round-trip and have exactly one encoding`, async t => {
    await fc.assert(
      fc.property(fc.integer(), seed => {
        t.is(checkRoundTrip(codec, seed), undefined);
      }),
    );
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 40 }), input => {
        t.is(checkCanonical(codec, input), undefined);
      }),
      { numRuns: 500 },
    );
  });
}

test('a record of random integer, float, text and binary fields is unchanged by encoding and decoding', async t => {
  const recordCodec = fields({ n: integer, f: float, t: text({ max: 1e6 }), b: byteString() });
  const value = fc.record({
    n: fc.maxSafeInteger().map(n => n + 0),
    f: fc.double({ noNaN: true, noDefaultInfinity: true }),
    t: fc.string({ unit: 'grapheme', maxLength: 200 }),
    b: fc.uint8Array({ maxLength: 300 }).map(data => Buffer.from(data).toString('latin1') as never),
  });
  await fc.assert(
    fc.property(value, record => {
      t.deepEqual(decode(recordCodec, encode(recordCodec, record)), record);
    }),
  );
});

test('a UUID identifier encodes to 17 bytes and round-trips', async t => {
  const codec = identifier({ max: 100 });
  await fc.assert(
    fc.property(fc.uuid(), uuid => {
      t.is(encode(codec, uuid).length, 17);
      t.is(decode(codec, encode(codec, uuid)), uuid);
      for (const other of [uuid.toUpperCase(), uuid.replace('-', '_'), `${uuid}0`]) {
        t.is(decode(codec, encode(codec, other)), other);
      }
    }),
  );
});

test("encode throws RangeError for a value that violates the codec's constraints, such as its range or maximum length", t => {
  const invalid: readonly (readonly [Codec<never>, unknown])[] = [
    [count() as never, -1],
    [count() as never, 1.5],
    [count() as never, 2 ** 53],
    [count() as never, Number.NaN],
    [count({ min: 1, max: 5 }) as never, 6],
    [count({ min: 1 }) as never, 0],
    [integer as never, 0.5],
    [float as never, Number.POSITIVE_INFINITY],
    [text({ min: 1, max: 3 }) as never, ''],
    [text({ max: 3 }) as never, 'üü'],
    [text({ max: 30 }) as never, 'x'.repeat(31)],
    [identifier({ max: 3 }) as never, 'four'],
    [byteString({ min: 1 }) as never, ''],
    [byteString({ max: 2 }) as never, 'abc'],
    [bytes({ max: 2 }) as never, Buffer.alloc(3)],
    [enumeration('a', 'b') as never, 'c'],
    [list(count(), { max: 1 }) as never, [1, 2]],
    [even as never, 3],
    [codecs['oneOf'] as never, { is: 'three' }],
  ];
  for (const [index, [codec, value]] of invalid.entries()) {
    t.throws(() => encode(codec, value as never), { instanceOf: RangeError }, `${index}`);
  }
  // A failed encode must not leave bytes in the shared writer.
  t.deepEqual([...encode(count(), 300)], [0xac, 0x02]);
});

test('decoding rejects a forged length prefix before allocating memory', t => {
  const forged = encode(count(), 2 ** 40);
  const before = process.memoryUsage();
  for (const codec of [
    list(count()),
    list(fields({})),
    byteString(),
    bytes(),
    text({ max: 2e9 }),
  ]) {
    t.throws(() => decode(codec as Codec<unknown>, Buffer.concat([forged, Buffer.alloc(64)])), {
      instanceOf: MalformedBytes,
    });
  }
  const after = process.memoryUsage();
  t.true(after.heapTotal + after.external - before.heapTotal - before.external < 32 * 1024 * 1024);
});

test('decode throws UnknownVariant when the tag of a union value matches no declared variant', t => {
  t.throws(() => decode(codecs['oneOf'] as Codec<unknown>, Buffer.of(3, 1)), {
    instanceOf: UnknownVariant,
    message: 'unknown is code 3',
  });
});

test('calling encode again does not overwrite the buffer returned by an earlier call', t => {
  const first = encode(byteString(), 'first' as never);
  encode(byteString(), 'other' as never);
  t.is(decode(byteString(), first), 'first' as never);
});
