import { z } from 'zod';
import { holderSuffixLength } from '../../common/lock-holder.ts';
import { msPerSecond } from '../../common/units.ts';
import { ttlMaxMs } from '../../machines/leases/lease-table.ts';
import { lockNameMaxLength } from '../../machines/runtime/input-rules.ts';
import { hasLoneSurrogate } from '../core/fields.ts';

/* Schemas for lease and lock fields in request bodies. */

export const lease = z
  .number({ error: 'expected a lease ID' })
  .int({ error: 'expected a lease ID' })
  .min(1);
export const ttlMs = z
  .number({ error: 'expected milliseconds' })
  .int({ error: 'expected an integer number of milliseconds' })
  .min(1, { error: 'expected at least 1 millisecond' })
  .max(ttlMaxMs, { error: `expected at most ${ttlMaxMs} milliseconds` });
export const lockTtl = z
  .number({ error: 'expected seconds' })
  .min(0.1, { error: 'expected at least 0.1 seconds' })
  .max(86_400, { error: 'expected at most 86400 seconds (one day)' });
export const token = z
  .number({ error: 'expected the token of the lock' })
  .int({ error: 'expected the token of the lock' })
  .nonnegative();
/** Unpaired surrogates are rejected because different names would collide in UTF-8. */
export const holder = z
  .string({ error: 'expected a name' })
  .min(1)
  .max(lockNameMaxLength - holderSuffixLength)
  .refine(name => !hasLoneSurrogate(name), { error: 'which contains an unpaired surrogate' });

export const secondsToMs = (seconds: number): number =>
  Math.max(1, Math.round(msPerSecond * seconds));

/** Returns an error message unless exactly one of `ttl` and `lease` is set. */
export function validateTtlOrLease(fields: {
  readonly ttl?: number | undefined;
  readonly lease?: number | undefined;
}): string | undefined {
  if ((fields.ttl === undefined) !== (fields.lease === undefined)) return undefined;
  return fields.ttl === undefined
    ? 'expected seconds, or a lease ID in "lease"'
    : 'but both "ttl" and "lease" are given: use only one of them';
}
