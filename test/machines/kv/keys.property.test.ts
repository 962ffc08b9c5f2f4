import test from 'ava';
import { checkBatchExpiry } from '../leases/batch-expiry-check.ts';
import { checkCompaction } from './compaction-check.ts';
import { checkMassCompaction } from './mass-deletion-check.ts';
import {
  checkAborts,
  checkEncoding,
  checkKeys,
  checkRestores,
  checkVersionLookups,
} from './property-checks.ts';
import { checkHistoryRetention } from './retention-check.ts';

test('under random operations, keys, locks and leases match their reference models at every revision not yet compacted', async t => {
  t.is(await checkKeys(300), undefined);
});

test('a transaction that aborts after its last operation has no effect', async t => {
  t.is(await checkAborts(100), undefined);
});

test('a key-value state restored from a snapshot behaves like the original', async t => {
  t.is(await checkRestores(100), undefined);
});

test('key-value operations and their results survive encoding and decoding, and truncated encodings are rejected', async t => {
  t.is(await checkEncoding(50), undefined);
});

test('reading the oldest of 10,000 versions of a key takes at most 100 lookups', t => {
  t.is(checkVersionLookups(10_000, 100), undefined);
});

test('compaction preserves the later versions of a key that is repeatedly deleted and recreated', t => {
  t.is(checkCompaction(), undefined);
});

test('the key history is compacted to stay within its count, size and age limits', t => {
  t.is(checkHistoryRetention(), undefined);
});

test('leases that expire in one entry leave the same keys, locks and aliases as if they ended one by one', t => {
  t.is(checkBatchExpiry(), undefined);
});

test('compacting a mass deletion keeps exactly the tombstones of the retained revisions', t => {
  t.is(checkMassCompaction(), undefined);
});
