import type { Consistency__Output as WireConsistency } from '../generated/gossipraft/Consistency.ts';
import { invertEnumNames } from './validate.ts';

const wireNames = {
  lease: 'CONSISTENCY_LEASE',
  quorum: 'CONSISTENCY_QUORUM',
  bounded: 'CONSISTENCY_BOUNDED',
  local: 'CONSISTENCY_LOCAL',
} as const satisfies Record<string, WireConsistency>;
/** The consistency level of a read. */
export type ConsistencyName = keyof typeof wireNames;

const consistencyByWireName = invertEnumNames(wireNames);

export const writeConsistency = (consistency: ConsistencyName): WireConsistency =>
  wireNames[consistency];

/** Returns undefined for an unknown level, rather than falling back to a weaker one. */
export const readConsistency = (wireName: string): ConsistencyName | undefined =>
  consistencyByWireName.get(wireName);
