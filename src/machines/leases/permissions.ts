import { needs, type Permission } from '../contract/permission.ts';

/** A lease's existence and TTL are visible to every user of keys or locks. */
export const needsLeaseStatus = (): Permission =>
  needs.any([needs.someKeyOrLock('read'), needs.someKeyOrLock('write')]);

/** The right to renew or revoke all of the leases. */
export const needsLeases = ({ leases }: { readonly leases: readonly number[] }): Permission =>
  needs.all([
    needs.someKeyOrLock('write'),
    ...[...new Set(leases)].map(lease => needs.lease('write', lease)),
  ]);
