import type { Consistency__Output as WireConsistency } from '../generated/gossipraft/Consistency.ts';
import { meanings } from './validate.ts';

const wireNames = {
  lease: 'CONSISTENCY_LEASE',
  quorum: 'CONSISTENCY_QUORUM',
  bounded: 'CONSISTENCY_BOUNDED',
  local: 'CONSISTENCY_LOCAL',
} as const satisfies Record<string, WireConsistency>;
/** How current an answer must be, and what it may rest on. */
export type ConsistencyName = keyof typeof wireNames;

const names = meanings(wireNames);

export const writeConsistency = (consistency: ConsistencyName): WireConsistency =>
  wireNames[consistency];

/** Undefined for one that we do not know: it is never taken for the weakest. */
export const readConsistency = (wireName: string): ConsistencyName | undefined =>
  names.get(wireName);
