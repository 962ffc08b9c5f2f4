import test from 'ava';
import * as fc from 'fast-check';
import {
  type ByteString,
  endOfPrefix,
  toByteString,
} from '../../../src/common/codec/byte-string.ts';

/** Byte strings biased towards 254 and 255. */
const bytes = fc
  .array(fc.oneof(fc.constant(255), fc.constant(254), fc.integer({ min: 0, max: 255 })), {
    maxLength: 5,
  })
  .map(list => toByteString(Uint8Array.from(list)));

const isBelow = (key: ByteString, end: ByteString): boolean => end === '' || key < end;

test('the range from a prefix to endOfPrefix contains exactly the keys with that prefix', async t => {
  const property = fc.property(bytes, bytes, (prefix, key) => {
    const isWithin = key >= prefix && isBelow(key, endOfPrefix(prefix));
    t.is(isWithin, key.startsWith(prefix));
    const longer = `${prefix}${key}` as ByteString;
    t.true(longer >= prefix && isBelow(longer, endOfPrefix(prefix)));
  });
  await fc.assert(property, { numRuns: 2000 });
});
