import assert from 'node:assert/strict';
import { DeadlineHeap } from '../../../src/common/collections/deadline-heap.ts';
import { leasesPerExpiryMin } from '../../../src/host/leases/expiry-batch-size.ts';
import { deadlinesPerUpdateMax } from '../../../src/host/leases/lease-manager.ts';
import type { KeysState } from '../../../src/machines/kv/state.ts';
import { leasesPerOperationMax } from '../../../src/machines/leases/machine.ts';
import type { Operation } from '../../../src/machines/runtime/registry.ts';
import type { ReplicatedState } from '../../../src/machines/runtime/replicated-state.ts';
import type { Case } from '../../fixtures/cases.ts';
import { createLeader } from './fake-leader.ts';
import { peakHeapSize } from './peak-heap-size.ts';
import { takeoverCases } from './takeover-cases.ts';

const countKeys = ({ states }: ReplicatedState): number => (states['keys'] as KeysState).keys.size;

const byNumber = (a: number, b: number): number => a - b;

const grant = (ttlMs: number): Operation => ({ op: 'leases.grant', ttlMs });

export const leaseManagerCases: readonly Case[] = [
  ...takeoverCases,
  {
    title: 'a lease expires exactly at its deadline',
    run: () => {
      const { write, advanceTo, ended: endedLeases } = createLeader();
      write(grant(500));
      advanceTo(1499);
      assert.deepEqual(endedLeases, []);
      advanceTo(1500);
      assert.deepEqual(endedLeases, [1]);
    },
  },
  {
    title: 'a keep-alive extends a lease by its full TTL from the arrival of the request',
    run: () => {
      const { write, advanceTo, ended: endedLeases, manager } = createLeader();
      write(grant(500));
      advanceTo(1400);
      assert.deepEqual(manager.keepAlive([1, 7], 1390), [
        { lease: 1, ttlMs: 500 },
        { lease: 7, ttlMs: 0 },
      ]);
      advanceTo(1889);
      assert.deepEqual(endedLeases, []);
      advanceTo(1890);
      assert.deepEqual(endedLeases, [1]);
      assert.deepEqual(manager.keepAlive([1], 1890), [{ lease: 1, ttlMs: 0 }]);
    },
  },
  {
    title: 'a lease renewal committed through the Raft log restarts the lease’s TTL',
    run: () => {
      const { write, advanceTo, ended: endedLeases } = createLeader();
      const put = { op: 'keys.put', value: 'v', type: 't', lease: undefined, wantsPrevious: false };
      write({ ...put, key: 'k', ttlMs: 500 } as never);
      advanceTo(1400);
      write({ ...put, key: 'k', ttlMs: 300 } as never);
      advanceTo(1699);
      assert.deepEqual(endedLeases, []);
      advanceTo(1700);
      assert.deepEqual(endedLeases, [1]);
    },
  },
  {
    title: 'without checkpoints, a new leader restarts the TTL of every lease',
    run: () => {
      const { write, advanceTo, world, ended: endedLeases, advance, manager } = createLeader();
      write(grant(500));
      advanceTo(1400);
      world.role = 'follower';
      advance();
      assert.equal(manager.remainingMs(1), undefined);
      assert.deepEqual(manager.keepAlive([1], 1400), [{ lease: 1, ttlMs: 0 }]);
      advanceTo(5000);
      assert.deepEqual(endedLeases, [], 'a follower expires no leases');
      world.role = 'leader';
      world.term = 2;
      assert.equal(
        manager.remainingMs(1),
        undefined,
        'tracking starts only after an entry of the current term is applied',
      );
      advance();
      assert.equal(manager.remainingMs(1), 500);
      advanceTo(5499);
      assert.deepEqual(endedLeases, []);
      advanceTo(5500);
      assert.deepEqual(endedLeases, [1]);
    },
  },
  {
    title: 'lease TTLs restart when the term changes even if no step-down was observed',
    run: () => {
      const { write, advanceTo, world, ended: endedLeases, advance } = createLeader();
      write(grant(500));
      advanceTo(1400);
      world.term = 3;
      advance();
      advanceTo(1899);
      assert.deepEqual(endedLeases, []);
      advanceTo(1900);
      assert.deepEqual(endedLeases, [1]);
    },
  },
  {
    title: 'the leader retries a rejected proposal to expire a lease until the lease is removed',
    run: () => {
      const { write, advanceTo, world, ended: endedLeases } = createLeader();
      write(grant(500));
      world.isBusy = true;
      advanceTo(1950);
      assert.deepEqual(endedLeases, []);
      world.isBusy = false;
      advanceTo(2100);
      assert.deepEqual(endedLeases, [1]);
    },
  },
  {
    title: 'a lease renewed while its expiry is in flight survives until its new deadline',
    run: () => {
      const { write, advanceTo, world, deferred: deferredTasks, state } = createLeader();
      const put = { op: 'keys.put', value: 'v', type: 't', lease: undefined, wantsPrevious: false };
      write({ ...put, key: 'k', ttlMs: 500 } as never);
      world.defersApply = true;
      advanceTo(1500);
      write({ ...put, key: 'k', ttlMs: 500 } as never);
      world.defersApply = false;
      for (const run of deferredTasks.splice(0)) run();
      assert.equal(countKeys(state), 1);
      advanceTo(1999);
      assert.equal(countKeys(state), 1);
      advanceTo(2500);
      for (const run of deferredTasks.splice(0)) run();
      assert.equal(countKeys(state), 0);
    },
  },
  {
    title: 'deadlines of revoked leases are removed from the heap, and live ones remain',
    run: () => {
      const { write, advanceTo, ended: endedLeases } = createLeader();
      const peak = peakHeapSize(() => {
        write(grant(500));
        for (let lease = 2; lease < 3000; lease += 1) {
          write(grant(100_000));
          write({ op: 'leases.revoke', leases: [lease] });
        }
      });
      assert.ok(peak < 2000);
      advanceTo(1500);
      assert.deepEqual(endedLeases, [1]);
    },
  },
  {
    title: 'an event-loop stall extends a lease by at most its length, and never beyond its TTL',
    run: () => {
      const { write, advanceTo, stallUntil, ended: endedLeases } = createLeader();
      write(grant(500));
      stallUntil(1700);
      assert.deepEqual(endedLeases, []);
      advanceTo(2149);
      assert.deepEqual(endedLeases, []);
      advanceTo(2200);
      assert.deepEqual(endedLeases, [1]);
      write(grant(100));
      stallUntil(5000);
      advanceTo(5100);
      assert.deepEqual(endedLeases, [1, 2]);
    },
  },
  {
    title:
      'no lease expires while the apply loop is paused, and none is extended by more than the pause',
    run: () => {
      const { write, advance, advanceTo, world, manager, ended: endedLeases } = createLeader();
      write(grant(500), grant(10_000));
      advanceTo(1100);
      world.isApplyPaused = true;
      advance();
      advanceTo(1900);
      world.isApplyPaused = false;
      advance();
      assert.deepEqual([manager.remainingMs(1), manager.remainingMs(2)], [400, 9100]);
      advanceTo(2299);
      assert.deepEqual(endedLeases, []);
      advanceTo(2300);
      assert.deepEqual(endedLeases, [1]);
    },
  },
  {
    title: 'lease holders get time to renew after a suspend that the monotonic clock did not count',
    run: () => {
      const { write, advanceTo, world, ended: endedLeases } = createLeader();
      write(grant(500));
      world.hasSlept = true;
      advanceTo(1500);
      assert.deepEqual(endedLeases, []);
      world.hasSlept = false;
      advanceTo(1750);
      assert.deepEqual(endedLeases, [1]);
    },
  },
  {
    title: 'a stall does not extend a lease whose holder has enough time left to renew',
    run: () => {
      const { write, advanceTo, stallUntil, manager } = createLeader();
      write(grant(500), grant(10_000));
      advanceTo(1400);
      stallUntil(1900);
      assert.equal(manager.remainingMs(2), 9100);
    },
  },
  {
    title: 'a lease expires although one stall follows another without a break',
    run: () => {
      const { write, stallUntil, world, ended: endedLeases } = createLeader();
      write(grant(500));
      for (let count = 0; count < 15; count += 1) stallUntil(world.nowMs + 300);
      assert.deepEqual(endedLeases, [1]);
    },
  },
  {
    title: 'a lease keep-alive returns a TTL of 0 once the leader has proposed expiring the lease',
    run: () => {
      const {
        write,
        advanceTo,
        world,
        ended: endedLeases,
        manager,
        deferred: deferredTasks,
        state,
      } = createLeader();
      write(grant(500));
      world.defersApply = true;
      advanceTo(1500);
      assert.deepEqual(manager.keepAlive([1], 1500), [{ lease: 1, ttlMs: 0 }]);
      assert.deepEqual(endedLeases, []);
      assert.equal(manager.expiryIndex(1), state.appliedIndex + 1, 'the expiry is the next entry');
      assert.equal(manager.hasEnded(1), false);
      world.defersApply = false;
      for (const run of deferredTasks.splice(0)) run();
      assert.deepEqual(endedLeases, [1]);
      assert.equal(manager.expiryIndex(1), undefined);
      assert.equal(manager.hasEnded(1), true);
    },
  },
  {
    title: 'leases with different TTLs each expire at their own deadline',
    run: () => {
      const { write, advanceTo, ended: endedLeases } = createLeader();
      const ttlsMs = Array.from({ length: 60 }, (_, index) => 10 * (1 + ((37 * index) % 61)));
      for (const ttlMs of ttlsMs) write(grant(ttlMs));
      for (let ageMs = 5; ageMs < 700; ageMs += 10) {
        advanceTo(1000 + ageMs);
        const expiredIds = ttlsMs.flatMap((ttlMs, index) => (ttlMs <= ageMs ? [index + 1] : []));
        assert.deepEqual([...endedLeases].sort(byNumber), expiredIds);
      }
    },
  },
  {
    title: '2,500 leases with the same deadline each expire exactly once',
    run: () => {
      const { write, advanceTo, ended: endedLeases } = createLeader();
      for (let count = 0; count < 25; count += 1) {
        write(...Array.from({ length: 100 }, () => grant(500)));
      }
      advanceTo(1500);
      assert.equal(new Set(endedLeases).size, 2500);
      assert.equal(endedLeases.length, 2500);
    },
  },
  {
    title: 'a mass expiry keeps few leases in unapplied entries, however many writes are applied',
    run: () => {
      const { world, write, advance, advanceTo, manager, deferred } = createLeader();
      const leases = Array.from({ length: 3000 }, (_, index) => index + 1);
      for (let count = 0; count < 3; count += 1)
        write(...Array.from({ length: 1000 }, () => grant(500)));
      world.defersApply = true;
      advanceTo(1500);
      for (let count = 0; count < 10; count += 1) advance();
      const expiring = leases.filter(lease => manager.expiryIndex(lease) !== undefined);
      assert.equal(expiring.length, leasesPerExpiryMin);
      while (deferred.length > 0) deferred.shift()?.();
      assert.ok(leases.every(lease => manager.hasEnded(lease)));
    },
  },
  {
    title: 'expired leases do not return to the deadline heap',
    run: () => {
      const { write, advanceTo, ended: endedLeases } = createLeader();
      write(...Array.from({ length: 1000 }, () => grant(500)));
      const peak = peakHeapSize(() => advanceTo(1500));
      assert.equal(endedLeases.length, 1000);
      assert.equal(peak, 0);
    },
  },
  {
    title: 'expiry entries grow while they fit into a time slice, and shrink when they do not',
    run: () => {
      const { world, write, advanceTo, deferred, expirySizes } = createLeader();
      for (let count = 0; count < 20; count += 1)
        write(...Array.from({ length: 1000 }, () => grant(500)));
      world.defersApply = true;
      advanceTo(1500);
      while (expirySizes.length < 15) deferred.shift()?.();
      assert.equal(expirySizes[0], leasesPerExpiryMin);
      assert.equal(expirySizes.at(-1), leasesPerOperationMax);
      world.isSliceOver = true;
      while (expirySizes.length < 30) deferred.shift()?.();
      assert.equal(expirySizes.at(-1), leasesPerExpiryMin);
    },
  },
  {
    title:
      'stale deadlines are discarded in bounded steps, and a later lease still expires on time',
    run: () => {
      const { write, advanceTo, manager, ended: endedLeases } = createLeader();
      const count = deadlinesPerUpdateMax + 1000;
      write(grant(100));
      for (let first = 0; first < count; first += 1000)
        write(...Array.from({ length: 1000 }, () => grant(500)));
      write(grant(700));
      for (let first = 2; first < count; first += 1000) {
        const leases = Array.from({ length: 1000 }, (_, offset) => first + offset);
        write({ op: 'leases.revoke', leases });
      }
      const removals = countHeapRemovals(() => write({ op: 'leases.revoke', leases: [1] }));
      assert.equal(removals, deadlinesPerUpdateMax);
      advanceTo(1699);
      assert.equal(manager.hasEnded(count + 2), false);
      advanceTo(1700);
      assert.deepEqual(endedLeases, [count + 2]);
    },
  },
];

/** Returns how many deadlines are taken from any heap while `run` runs. */
function countHeapRemovals(run: () => void): number {
  const { removeFirst } = DeadlineHeap.prototype;
  let count = 0;
  DeadlineHeap.prototype.removeFirst = function (this: DeadlineHeap) {
    count += 1;
    return removeFirst.call(this);
  };
  try {
    run();
  } finally {
    DeadlineHeap.prototype.removeFirst = removeFirst;
  }
  return count;
}
