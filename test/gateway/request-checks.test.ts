import test from 'ava';
import {
  checkBounds,
  checkCursors,
  checkFingerprints,
  checkPrevious,
  checkTypes,
} from './request-checks.ts';

test('the request hash that detects Idempotency-Key reuse differs between write requests that have different effects', t => {
  t.is(checkFingerprints(), undefined);
});

test('a pagination cursor for listing keys decodes to the value that was encoded, and an invalid cursor is rejected', t => {
  t.is(checkCursors(), undefined);
});

test("a stored value's content type is neither accepted on write nor sent on read if it is not a valid HTTP header value", t => {
  t.is(checkTypes(), undefined);
});

test('key range validation rejects a range whose end is not after its start and accepts a range with no end', t => {
  t.is(checkBounds(), undefined);
});

test("a key watch event includes the key's previous value only when the client asked for previous values", t => {
  t.is(checkPrevious(), undefined);
});
