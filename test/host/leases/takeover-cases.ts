import assert from 'node:assert/strict';
import { leasesPerTakeoverStepMax } from '../../../src/host/leases/lease-manager.ts';
import type { Case } from '../../fixtures/cases.ts';
import { createLeader } from './fake-leader.ts';
import { peakHeapSize } from './peak-heap-size.ts';

const inheritedCount = 3 * leasesPerTakeoverStepMax;

/** Returns a follower with leases of 2 s, which tracks none of them. */
function inheritLeases(): ReturnType<typeof createLeader> {
  const leader = createLeader();
  leader.world.role = 'follower';
  for (let count = 0; count < inheritedCount; count += 1000)
    leader.write(
      ...Array.from({ length: 1000 }, () => ({ op: 'leases.grant', ttlMs: 2000 }) as const),
    );
  Object.assign(leader.world, { role: 'leader', term: 2 });
  return leader;
}

export const takeoverCases: readonly Case[] = [
  {
    title: 'a new leader tracks its leases in steps, and all of them count from its election',
    run: () => {
      const { advance, advanceTo, world, ended: endedLeases } = inheritLeases();
      assert.equal(peakHeapSize(advance), leasesPerTakeoverStepMax);
      world.nowMs += 30;
      advanceTo(2999);
      assert.equal(endedLeases.length, 0);
      advanceTo(3000);
      assert.equal(endedLeases.length, inheritedCount);
    },
  },
  {
    title: 'a lease that a new leader has not tracked yet can be read, kept alive and revoked',
    run: () => {
      const { advance, advanceTo, write, manager, ended: endedLeases } = inheritLeases();
      const [read, kept, revoked] = [inheritedCount, inheritedCount - 1, inheritedCount - 2];
      advance();
      assert.equal(manager.remainingMs(read), 2000);
      assert.deepEqual(manager.keepAlive([kept], 1500), [{ lease: kept, ttlMs: 2000 }]);
      write({ op: 'leases.revoke', leases: [revoked] });
      assert.deepEqual(manager.keepAlive([revoked], 1500), [{ lease: revoked, ttlMs: 0 }]);
      advanceTo(3499);
      assert.equal(endedLeases.length, inheritedCount - 2);
      advanceTo(3500);
      assert.equal(endedLeases.at(-1), kept);
    },
  },
  {
    title: 'a stall extends the leases that a new leader has not tracked yet',
    run: () => {
      const { advance, advanceTo, stallUntil, manager, ended: endedLeases } = inheritLeases();
      advance();
      stallUntil(3100);
      advanceTo(3200);
      assert.equal(endedLeases.length, 0);
      assert.equal(manager.remainingMs(inheritedCount), manager.remainingMs(1));
    },
  },
];
