import test from 'ava';
import {
  checkBounds,
  checkCursors,
  checkFingerprints,
  checkPrevious,
  checkTypes,
} from './request-checks.ts';

test('the idempotency fingerprint covers everything that affects a write', t => {
  t.is(checkFingerprints(), undefined);
});

test('valid pagination cursors round-trip, and invalid ones are rejected', t => {
  t.is(checkCursors(), undefined);
});

test('content types that are invalid in a header are neither accepted nor served', t => {
  t.is(checkTypes(), undefined);
});

test('an empty key range is rejected and an unbounded one is accepted', t => {
  t.is(checkBounds(), undefined);
});

test('watch events include the previous value only on request', t => {
  t.is(checkPrevious(), undefined);
});
