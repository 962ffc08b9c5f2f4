import { featureLevels } from '../../common/feature-levels.ts';
import { counterMax } from '../../common/types.ts';
import type { Draft } from '../contract/draft.ts';
import { extendChecksum, initialChecksum } from '../journal/checksum.ts';
import { etcdSlot } from './state.ts';

/*
 * etcd clients may choose small lease IDs, such as shard numbers. A lease whose ID the etcd API
 * generates therefore gets a large base added to its number, and has that number in both APIs.
 */

/** Exceeds every derived base. */
export const leaseBaseMax = counterMax + 2 ** 40;

/**
 * Derives a base from values that differ between clusters. It lies within 2^40 above `counterMax`,
 * so the sum with a token is a safe integer and never the number of another kind of lease.
 */
export function deriveLeaseBase(wallMs: number, addresses: readonly string[]): number {
  const hash = extendChecksum(initialChecksum, Buffer.from([wallMs, ...addresses].join(' ')));
  return counterMax + 2 ** 8 * hash;
}

/** Returns the cluster's base, which the first call chooses, or 0 below its feature level. */
export function ensureLeaseBase(draft: Draft): number {
  if (draft.level < featureLevels.largeLeaseIds) return 0;
  const state = draft.get(etcdSlot);
  if (state.leaseBase !== undefined) return state.leaseBase;
  const addresses = state.endpoints.values().map(({ address }) => address);
  const leaseBase = deriveLeaseBase(draft.at.wallMs, addresses);
  draft.set(etcdSlot, { ...state, leaseBase });
  return leaseBase;
}
