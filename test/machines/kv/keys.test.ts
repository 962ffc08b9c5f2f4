import test, { type ExecutionContext } from 'ava';
import { type ByteString, encodeUtf8, endOfKey } from '../../../src/common/codec/byte-string.ts';
import type { ValuesOf } from '../../../src/common/codec/codec.ts';
import { runToEnd } from '../../../src/common/steps.ts';
import type { Draft } from '../../../src/machines/contract/draft.ts';
import { QueryRefused } from '../../../src/machines/contract/machine.ts';
import { keyRange } from '../../../src/machines/kv/key-range.ts';
import { keys } from '../../../src/machines/kv/machine.ts';
import { leases } from '../../../src/machines/leases/machine.ts';
import { followerContext, MachineHarness, readRange } from '../machine-harness.ts';

const { operations, conditions, queries } = keys;
const key = encodeUtf8;

type Put = ValuesOf<typeof operations.put.input>;
const put = (draft: Draft, name: string, value: string, overrides: Partial<Put> = {}) =>
  operations.put.apply(draft, {
    key: key(name),
    value: key(value),
    type: 'text/plain',
    ttlMs: undefined,
    lease: undefined,
    wantsPrevious: false,
    ...overrides,
  });
const singleKey = (name: string) => ({ start: key(name), end: endOfKey(key(name)) });
const fullRange = { start: '' as ByteString, end: '' as ByteString };
const remove = (draft: Draft, range: typeof fullRange, wantsPrevious = false) =>
  runToEnd(operations.delete.apply(draft, { ...range, wantsPrevious }));
const add = (draft: Draft, name: string, by: number) =>
  operations.add.apply(draft, { key: key(name), by });

type RangeQuery = ValuesOf<typeof queries.range.input>;
const read = (harness: MachineHarness, range = fullRange, overrides: Partial<RangeQuery> = {}) =>
  readRange(harness.keys, keyRange({ limit: 100, ...range, ...overrides }), followerContext);
const text = (
  harness: MachineHarness,
  range = fullRange,
  overrides: Partial<RangeQuery> = {},
): string =>
  read(harness, range, overrides)
    ?.items.map(item => `${item.key}=${item.value}`)
    .join() ?? '';

const refusal = (t: ExecutionContext, run: () => void): string | undefined =>
  t.throws(run, { instanceOf: QueryRefused })?.reason;

test("the key-value store's revision starts at 1 and increases only for transactions that change keys", t => {
  const harness = new MachineHarness();
  t.is(harness.do(draft => put(draft, 'a', '1')).revision, 1);
  harness.do(draft => operations.range.apply(draft, { ...fullRange, limit: 1, withValues: true }));
  t.is(harness.do(draft => remove(draft, singleKey('absent'))).revision, 1);
  harness.do(draft => {
    put(draft, 'b', '2');
    return put(draft, 'c', '3');
  });
  t.is(harness.do(draft => put(draft, 'd', '4')).revision, 3);
  const abortingWrites = (draft: Draft) => [put(draft, 'e', 'x'), add(draft, 'e', 1)];
  t.is(harness.run(abortingWrites), 'notANumber');
  t.is(read(harness)?.revision, 3);
});

test("each put increases a key's version and modRevision; a key recreated after a delete has version 1 and a new createRevision", t => {
  const harness = new MachineHarness();
  const putValue = (value: string) => harness.do(draft => put(draft, 'a', value)).item;
  t.like(putValue('1'), { version: 1, createRevision: 1, modRevision: 1, bytes: 1 });
  t.like(putValue('2'), { version: 2, createRevision: 1, modRevision: 2 });
  t.like(
    harness.do(draft => remove(draft, singleKey('a'), true)),
    { deleted: 1, previous: [{ value: key('2') }] },
  );
  t.like(
    harness.do(draft => remove(draft, singleKey('a'))),
    { deleted: 0, previous: [] },
  );
  t.like(putValue('3'), { version: 1, createRevision: 4, modRevision: 4 });
});

test('a range query returns the keys as of any past revision, and rejects a compacted or future revision', t => {
  const harness = new MachineHarness();
  harness.do(draft => put(draft, 'a', '1'));
  harness.do(draft => put(draft, 'b', '1'));
  harness.do(draft => put(draft, 'a', '2'));
  harness.do(draft => remove(draft, singleKey('a')));
  harness.do(draft => put(draft, 'a', '3'));
  const expectedByRevision = ['', 'a=1', 'a=1,b=1', 'a=2,b=1', 'b=1', 'a=3,b=1'];
  for (const [revision, expected] of expectedByRevision.entries()) {
    if (revision > 0) t.is(text(harness, fullRange, { revision }), expected);
    if (revision > 0)
      t.is(read(harness, fullRange, { revision })?.count, expected.split(',').length);
  }
  t.is(
    refusal(t, () => read(harness, fullRange, { revision: 6 })),
    'future',
  );
  harness.do(draft => operations.compact.apply(draft, { revision: 4 }));
  t.is(
    refusal(t, () => read(harness, fullRange, { revision: 3 })),
    'forgotten',
  );
  t.is(text(harness, fullRange, { revision: 4 }), 'b=1');
  t.is(text(harness), 'a=3,b=1');
  t.is(harness.keys.deleted.size, 0);
});

test('a transaction condition on a key range holds only if it holds for every key; an empty range is compared like a missing key', t => {
  const harness = new MachineHarness();
  harness.do(draft => [put(draft, 'a', '5'), put(draft, 'b', '6')]);
  const holds = <Input>(
    rule: { holds(draft: Draft, condition: Input): boolean },
    condition: Input,
  ): boolean => harness.run(draft => rule.holds(draft, condition)) === true;
  const { value, version, modRevision } = conditions;
  t.true(holds(value, { ...fullRange, is: '>', value: key('4') }));
  t.false(holds(value, { ...fullRange, is: '>', value: key('5') }));
  t.true(holds(version, { ...fullRange, is: '=', number: 1 }));
  t.true(holds(modRevision, { ...singleKey('c'), is: '=', number: 0 }));
  t.true(holds(value, { ...singleKey('c'), is: '!=', value: key('') }));
  for (const is of ['=', '<', '>'] as const) {
    t.false(holds(value, { ...singleKey('c'), is, value: key('') }));
  }
});

test('keys.add increments exactly up to the largest 64-bit integer, and aborts on overflow or a non-numeric value', t => {
  const harness = new MachineHarness();
  const maxInt64 = String(2n ** 63n - 1n);
  harness.do(draft => put(draft, 'n', String(2n ** 63n - 2n)));
  t.is(harness.do(draft => add(draft, 'n', 1)).item.value, key(maxInt64));
  t.is(
    harness.run(draft => add(draft, 'n', 1)),
    'outOfRange',
  );
  harness.do(draft => put(draft, 'text', 'x'));
  t.is(
    harness.run(draft => add(draft, 'text', 1)),
    'notANumber',
  );
  t.is(text(harness, singleKey('n')), `n=${maxInt64}`);
});

test('a put with a TTL creates a lease that no other key can use, and deleting the key removes that lease', t => {
  const harness = new MachineHarness();
  const first = harness.do(draft => put(draft, 'a', '1', { ttlMs: 1000 })).item.lease;
  t.is(harness.do(draft => put(draft, 'a', '2', { ttlMs: 50 })).item.lease, first);
  t.is(harness.do(draft => add(draft, 'a', 1)).item.lease, first);
  t.is(harness.leases.granted.size, 1);
  t.is(harness.do(draft => put(draft, 'a', '4')).item.lease, undefined);
  t.is(harness.leases.granted.size, 0);
  const { lease = 0 } = harness.do(draft => put(draft, 'a', '5', { ttlMs: 1 })).item;
  t.is(
    harness.run(draft => put(draft, 'b', '1', { lease })),
    'leaseIsPrivate',
  );
  harness.do(draft => remove(draft, fullRange));
  t.is(harness.leases.granted.size, 0);
});

test('revoking a lease deletes all its keys in one revision', t => {
  const harness = new MachineHarness();
  const { lease } = harness.do(draft => leases.operations.grant.apply(draft, { ttlMs: 1000 }));
  for (const name of ['a', 'b', 'c']) harness.do(draft => put(draft, name, '1', { lease }));
  harness.do(draft => put(draft, 'b', '2'));
  const { ended } = harness.do(draft => leases.operations.revoke.apply(draft, { leases: [lease] }));
  t.is(ended, 1);
  t.is(text(harness), 'b=2');
  t.is(read(harness)?.revision, 5);
  t.is(
    harness.run(draft => put(draft, 'a', '1', { lease })),
    'leaseNotFound',
  );
});

test('a put or delete of an internal key (one that starts with a NUL byte) aborts with reservedKey', t => {
  const harness = new MachineHarness();
  t.is(
    harness.run(draft => put(draft, '\0lock\0x', '1')),
    'reservedKey',
  );
  t.is(
    harness.run(draft => remove(draft, { ...fullRange, start: key('\0') })),
    'reservedKey',
  );
});

test('keys.compact keeps the given revision and later ones readable, and aborts if the revision does not exist yet', t => {
  const harness = new MachineHarness();
  harness.do(draft => put(draft, 'a', '1'));
  harness.do(draft => remove(draft, singleKey('a')));
  harness.do(draft => put(draft, 'a', '2'));
  harness.do(draft => remove(draft, singleKey('a')));
  harness.do(draft => operations.compact.apply(draft, { revision: 2 }));
  t.is(text(harness, fullRange, { revision: 2 }), '');
  t.is(text(harness, fullRange, { revision: 3 }), 'a=2');
  t.is(read(harness, fullRange, { revision: 3 })?.count, 1);
  t.is(
    harness.run(draft => operations.compact.apply(draft, { revision: 5 })),
    'futureRevision',
  );
});

test('a key watch replays the changes after its start revision, and is rejected if those changes were compacted', t => {
  const harness = new MachineHarness();
  for (const value of ['1', '2', '3']) harness.do(draft => put(draft, 'a', value));
  harness.do(draft => operations.compact.apply(draft, { revision: 1 }));
  const filter = { ...fullRange, puts: true, deletes: true, withPrevious: true };
  const readChangesAfter = (cursor: number, maxBytes: number) =>
    keys.changes.after(harness.keys, { cursor, maxBytes }, filter, followerContext);
  t.is(
    refusal(t, () => readChangesAfter(0, 1)),
    'forgotten',
  );
  t.like(readChangesAfter(1, 1), { through: 2 });
  t.like(readChangesAfter(1, 1000).changes, [
    { revision: 2, item: { value: key('2') }, previous: { value: key('1') } },
    { revision: 3, item: { value: key('3') }, previous: { value: key('2') } },
  ]);
  t.deepEqual(readChangesAfter(7, 1), { changes: [], through: 7 });
});

test('key history older than the age limit is compacted', t => {
  const harness = new MachineHarness();
  harness.do(draft => operations.limit.apply(draft, { setsMax: 9, bytesMax: 9999, ageMs: 100 }));
  harness.nowMs = 10;
  harness.do(draft => put(draft, 'a', '1'));
  harness.nowMs = 50;
  harness.do(draft => put(draft, 'a', '2'));
  t.is(keys.timerRule.nextMs(harness.keys), 135);
  harness.nowMs = 135;
  t.is(
    harness.run(draft => keys.timerRule.fire(draft, 1000)),
    1,
  );
  t.is(read(harness)?.oldest, 1);
  t.is(keys.timerRule.nextMs(harness.keys), 175);
  t.is(text(harness, fullRange, { revision: 1 }), 'a=1');
});

test('compaction of key history past the age limit is split into steps that each remove at most the allowed number of revisions', t => {
  const harness = new MachineHarness();
  harness.do(draft => operations.limit.apply(draft, { setsMax: 99, bytesMax: 99_999, ageMs: 100 }));
  for (let step = 1; step <= 25; step += 1) harness.do(draft => put(draft, 'a', String(step)));
  harness.nowMs = 125;
  harness.do(draft => put(draft, 'a', 'new'));
  const oldestRevisions: unknown[] = [];
  while ((keys.timerRule.nextMs(harness.keys) ?? Infinity) <= harness.nowMs) {
    harness.run(draft => keys.timerRule.fire(draft, 10));
    oldestRevisions.push(read(harness)?.oldest);
    t.true(oldestRevisions.length < 10);
  }
  t.deepEqual(oldestRevisions, [10, 20, 25]);
  t.is(text(harness, fullRange, { revision: 25 }), 'a=25');
});

test('after a restore from backup, key revisions start above the initial log index and the key history is empty', t => {
  const harness = new MachineHarness();
  harness.do(draft => put(draft, 'a', '1'));
  harness.do(draft => [put(draft, 'a', '2'), put(draft, 'b', '1')]);
  const state = keys.afterRestore(harness.keys, 1000);
  harness.states = { ...harness.states, keys: state };
  t.like(read(harness), { revision: 1000, oldest: 1000, count: 2 });
  t.like(harness.do(draft => put(draft, 'a', '3')).item, { version: 3, modRevision: 1001 });
  t.is(text(harness, singleKey('a'), { revision: 1000 }), 'a=2');
  t.is(
    refusal(t, () => read(harness, fullRange, { revision: 999 })),
    'forgotten',
  );
});

test('a transaction aborts if it would return more than 64 KiB of values', t => {
  const harness = new MachineHarness();
  harness.do(draft => put(draft, 'a', 'x'.repeat(64 * 1024)));
  harness.do(draft => put(draft, 'b', 'x'));
  const range = { withValues: true, limit: 10 };
  const get = (bounds: typeof fullRange) =>
    harness.run(draft => operations.range.apply(draft, { ...bounds, ...range }));
  t.not(get(singleKey('a')), 'answerTooLarge');
  t.is(get(fullRange), 'answerTooLarge');
});

test('put, delete and increment operations are formatted as SET, DEL and INCR text commands, with binary data in base64', t => {
  const binary = '\u00ff' as ByteString;
  const line = (name: ByteString, value: ByteString, overrides: Partial<Put> = {}) =>
    operations.put.text({
      key: name,
      value,
      type: 'text/plain',
      ttlMs: undefined,
      lease: undefined,
      wantsPrevious: false,
      ...overrides,
    });
  t.is(line(key('name 1'), key('ä'), { ttlMs: 5 }), 'SET "name 1" ä TTL 5');
  t.is(
    line(key('a'), binary, { type: 'image/png', lease: 7 }),
    'SET_BASE64 a /w== TYPE image/png LEASE 7',
  );
  t.is(line(binary, key('1')), 'SET_RAW /w== MQ==');
  t.is(operations.delete.text({ ...singleKey('a'), wantsPrevious: false }), 'DEL a');
  t.is(operations.delete.text({ ...fullRange, wantsPrevious: false }), 'DEL_RANGE "" ""');
  t.is(operations.add.text({ key: key('n'), by: -3 }), 'INCR n -3');
});

test('a delete or a condition that covers 110,000 keys aborts the transaction with rangeTooLarge', t => {
  const harness = new MachineHarness();
  for (let part = 0; part < 11; part += 1) {
    harness.do(draft => {
      for (let index = 0; index < 10_000; index += 1) put(draft, `${part}-${index}`, '');
      return {};
    });
  }
  t.is(
    harness.run(draft => remove(draft, fullRange)),
    'rangeTooLarge',
  );
  const allExist = { ...fullRange, is: '>' as const, number: 0 };
  t.is(
    harness.run(draft => conditions.version.holds(draft, allExist)),
    'rangeTooLarge',
  );
  t.like(
    harness.do(draft => remove(draft, { start: key('1'), end: key('2') })),
    { deleted: 20_000 },
  );
  t.is(read(harness, fullRange, { countOnly: true })?.count, 90_000);
});
