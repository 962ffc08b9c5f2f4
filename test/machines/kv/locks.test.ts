import test from 'ava';
import { type ByteString, encodeUtf8, endOfKey } from '../../../src/common/codec/byte-string.ts';
import { keys } from '../../../src/machines/kv/machine.ts';
import { lockKey } from '../../../src/machines/kv/reserved.ts';
import { leases } from '../../../src/machines/leases/machine.ts';
import { followerContext, MachineHarness } from '../machine-harness.ts';

const { operations, queries, changes } = keys;

/** A harness with helpers for a single lock. */
class LockHarness extends MachineHarness {
  acquire(holder: string, ttlMs = 1000, waits = false) {
    const request = { lock: 'l', holder, ttlMs, lease: undefined, waits };
    return this.run(draft => operations.acquire.apply(draft, request));
  }

  tokenFor(holder: string, ttlMs = 1000): number {
    const result = this.acquire(holder, ttlMs);
    return typeof result === 'string' ? -1 : (result.token ?? -1);
  }

  release(token: number) {
    return this.run(draft => operations.release.apply(draft, { lock: 'l', token }));
  }

  revoke(lease: number): void {
    this.do(draft => leases.operations.revoke.apply(draft, { leases: [lease] }));
  }

  get held() {
    return queries.lock.execute?.(this.keys, { lock: 'l', limit: 10 }, followerContext);
  }

  leaseOf(holder: string): number {
    const contenders = [this.held?.found, ...(this.held?.waiters ?? [])];
    return contenders.find(item => item?.holder === holder)?.lease ?? 0;
  }
}

test('a lock has one holder at a time, and its fencing tokens increase', t => {
  const harness = new LockHarness();
  const firstToken = harness.tokenFor('x');
  t.is(harness.tokenFor('x'), firstToken);
  t.is(harness.acquire('y'), 'lockHeld');
  harness.revoke(harness.leaseOf('x'));
  const second = harness.tokenFor('y');
  t.true(second > firstToken);
  t.is(harness.release(firstToken), 'staleToken');
  t.is(
    harness.run(draft => operations.guard.apply(draft, { lock: 'l', token: firstToken })),
    'staleToken',
  );
  const holds = (token: number) =>
    harness.run(draft => keys.conditions.token.holds(draft, { lock: 'l', token }));
  t.deepEqual([holds(firstToken), holds(second)], [false, true]);
  t.not(harness.release(second), 'staleToken');
  t.is(harness.held?.found, undefined);
  t.is(harness.leases.granted.size, 0);
});

test('acquiring a lock again as its holder never shortens the lock’s TTL', t => {
  const harness = new LockHarness();
  harness.acquire('x', 1000);
  const lease = harness.leaseOf('x');
  t.like(harness.acquire('x', 50), { lease, ttlMs: 1000 });
  t.like(harness.acquire('x', 2000), { lease, ttlMs: 2000 });
  t.is(harness.held?.found?.revision, 1);
});

test('releasing a lock hands it to the longest-waiting client atomically, in the same key-value revision', t => {
  const harness = new LockHarness();
  const firstToken = harness.tokenFor('a');
  t.like(harness.acquire('b', 500, true), { token: undefined, ahead: 0 });
  t.like(harness.acquire('c', 500, true), { token: undefined, ahead: 1 });
  t.like(harness.acquire('b', 500, true), { ahead: 0 });
  t.is(harness.held?.found?.waiting, 2);
  const cursorBefore = changes.cursor(harness.keys);
  harness.release(firstToken);
  t.like(harness.held?.found, { holder: 'b', revision: cursorBefore + 1, waiting: 1 });
  // Revoke the leases of the holder and of the next waiter together.
  const revokedLeases = [harness.leaseOf('b'), harness.leaseOf('c')];
  harness.acquire('d', 500, true);
  harness.do(draft => leases.operations.revoke.apply(draft, { leases: revokedLeases }));
  t.like(harness.held?.found, { holder: 'd', revision: changes.cursor(harness.keys), waiting: 0 });
  t.true((harness.held?.found?.token ?? 0) > firstToken);
});

test("a client that leaves a lock's wait queue is not granted the lock when the holder releases it", t => {
  const harness = new LockHarness();
  const firstToken = harness.tokenFor('a');
  const waiterResult = harness.acquire('b', 500, true);
  const ticket = typeof waiterResult === 'string' ? -1 : (waiterResult.ticket ?? -1);
  const leave = () => harness.do(draft => operations.leave.apply(draft, { lock: 'l', ticket }));
  t.like(leave(), { hasLeft: true });
  t.like(leave(), { hasLeft: false });
  harness.release(firstToken);
  t.is(harness.held?.found, undefined);
  t.is(harness.leases.granted.size, 0);
});

test('lock changes appear in a watch on the lock key, but not in a watch on all user keys', t => {
  const harness = new LockHarness();
  const firstToken = harness.tokenFor('a');
  harness.acquire('b', 500, true);
  harness.release(firstToken);
  const watchChanges = (range: { start: ByteString; end: ByteString }) =>
    changes.after(
      harness.keys,
      { cursor: 0, maxBytes: 1000 },
      { ...range, puts: true, deletes: true, withPrevious: false },
      followerContext,
    ).changes;
  const key = lockKey('l');
  t.deepEqual(
    watchChanges({ start: key, end: endOfKey(key) }).map(({ item }) => item?.value),
    ['a', 'b'].map(encodeUtf8),
  );
  t.deepEqual(watchChanges({ start: '' as ByteString, end: '' as ByteString }), []);
});

test('the keys.locks query lists locks sorted by name and returns a cursor for the next page', t => {
  const harness = new LockHarness();
  for (const lock of ['b', 'a', 'a\0', 'ä']) {
    const request = { lock, holder: 'x', ttlMs: 10, lease: undefined, waits: false };
    harness.do(draft => operations.acquire.apply(draft, request));
  }
  const page = (start: string) =>
    queries.locks.execute?.(harness.keys, { start, limit: 3 }, followerContext) ?? {
      locks: [],
      next: '',
    };
  t.deepEqual(
    page('').locks.map(({ name }) => name),
    ['a', 'a\0', 'b'],
  );
  t.like(page(''), { next: 'ä', count: 4 });
  t.deepEqual(
    page('ä').locks.map(({ name }) => name),
    ['ä'],
  );
});
