import test from 'ava';
import type { ClusterClient } from '../../../src/client/cluster-client.ts';
import { LockWaiters } from '../../../src/client/kv/lock-waiters.ts';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';

/** A fake cluster in which the test grants the lock and ends watches. */
function fakeCluster() {
  let found: object | undefined;
  let isDown = false;
  const endCallbacks: ((error: ClusterError) => void)[] = [];
  const startRevisions: number[] = [];
  const responses: Readonly<Record<string, () => object>> = {
    'keys.lock': () => ({ found, waiters: [] }),
    'keys.range': () => ({ revision: 90 }),
    'leases.keepAlive': () => ({ leases: [{ lease: 7, ttlMs: 60_000 }] }),
  };
  const client = {
    query: (name: string) => {
      if (isDown) return Promise.reject(new ClusterError('noLeader', 'there is none'));
      return Promise.resolve({ answer: responses[name]?.() });
    },
    watch: ({ after, onEnd }: { after: number; onEnd: (error: ClusterError) => void }) => {
      startRevisions.push(after);
      endCallbacks.push(onEnd);
      return { close: () => undefined };
    },
    transact: () => Promise.resolve({}),
  };
  return {
    waiters: new LockWaiters(client as unknown as ClusterClient),
    startRevisions,
    grant: () => {
      found = { name: 'l', holder: 'me', token: 9, lease: 7, revision: 80, waiting: 0 };
    },
    end: (error: ClusterError) => endCallbacks.at(-1)?.(error),
    fail: (isFailing: boolean) => {
      isDown = isFailing;
    },
  };
}

const ticket = {
  ...{ lock: 'l', holder: 'me', ticket: 8, lease: 7, ttlMs: 60_000 },
  ...{ isPrivate: true, revision: 5 },
};
const waitOptions = { waitMs: 20_000, signal: new AbortController().signal };
const compacted = new ClusterError('forgotten', 'no longer kept');

test('LockWaiters.wait still reports the lock as acquired when its watch missed the grant because the key history was compacted', async t => {
  const { waiters, startRevisions, grant, end, fail } = fakeCluster();
  const acquired = waiters.wait(ticket, waitOptions);
  await new Promise(resolve => setImmediate(resolve));
  // The lock is granted while the client cannot reach a leader.
  fail(true);
  grant();
  end(compacted);
  setTimeout(() => fail(false), 300);
  t.like(await acquired, { type: 'held', token: 9 });
  t.deepEqual(startRevisions, [5, 90]);
});

test('LockWaiters.wait rejects when its watch on the lock ends with a non-retryable error', async t => {
  const { waiters, end } = fakeCluster();
  const acquired = waiters.wait(ticket, waitOptions);
  await new Promise(resolve => setImmediate(resolve));
  end(new ClusterError('refused', 'another cluster'));
  await t.throwsAsync(acquired, { message: /another cluster/ });
});
