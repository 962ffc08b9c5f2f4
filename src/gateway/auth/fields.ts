import { z } from 'zod';
import { authNameRule, isAuthName, parseGrant } from '../../machines/auth/grant.ts';
import { authLimits } from '../../machines/auth/state.ts';

export const authName = z.string().refine(isAuthName, { error: `expected ${authNameRule}` });
export const nameParams = z.strictObject({ name: authName });
export const roleNames = z.array(authName).max(authLimits.rolesPerUser);

const grant = z
  .string({ error: 'expected a grant like "keys:read:app/"' })
  .transform((text, context) => {
    const parsed = parseGrant(text);
    if (typeof parsed !== 'string') return parsed;
    context.addIssue({ code: 'custom', message: parsed });
    return z.NEVER;
  });
export const grants = z.array(grant).max(authLimits.grantsPerRole);

/** The body of a request that adds items to a list and removes others. */
export const changeSchema = <Item>(items: z.ZodType<Item[]>) =>
  z
    .strictObject({ add: items.default([]), remove: items.default([]) })
    .refine(({ add, remove }) => add.length + remove.length > 0, {
      error: 'expected at least one item in "add" or "remove"',
    });

export const leaseRead = { consistency: 'lease' } as const;

export const formatTime = (wallMs: number | undefined): string | null =>
  wallMs === undefined ? null : new Date(wallMs).toISOString();
