import assert from 'node:assert/strict';
import { renewLease } from '../../../src/machines/leases/lease-table.ts';
import { leases } from '../../../src/machines/leases/machine.ts';
import type { Case } from '../../fixtures/cases.ts';
import { MachineHarness } from '../machine-harness.ts';
import { preparedDeletionCases } from './prepared-deletion-cases.ts';

const { grant, expire } = leases.operations;

export const leaseCases: readonly Case[] = [
  ...preparedDeletionCases,
  {
    title:
      'a proposed lease expiry is ignored if the lease was renewed after the leader checked it',
    run: () => {
      const harness = new MachineHarness();
      const { lease } = harness.do(draft => grant.apply(draft, { ttlMs: 1000 }));
      harness.do(draft => {
        renewLease(draft, lease);
        return {};
      });
      const end = (renewals: number) =>
        harness.do(draft => expire.apply(draft, { leases: [{ lease, renewals }] })).ended;
      assert.equal(end(0), 0);
      assert.equal(end(1), 1);
    },
  },
];
