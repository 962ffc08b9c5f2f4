import { z } from 'zod';
import { authNameRuleText, isAuthName, parseGrant } from '../../machines/auth/grant.ts';
import { authLimits } from '../../machines/auth/state.ts';

export const authNameSchema = z
  .string()
  .refine(isAuthName, { error: `expected ${authNameRuleText}` });
export const nameParamsSchema = z.strictObject({ name: authNameSchema });
export const roleNamesSchema = z.array(authNameSchema).max(authLimits.rolesPerUser);

const grantSchema = z
  .string({ error: 'expected a grant like "keys:read:app/"' })
  .transform((text, context) => {
    const grantOrError = parseGrant(text);
    if (typeof grantOrError !== 'string') return grantOrError;
    context.addIssue({ code: 'custom', message: grantOrError });
    return z.NEVER;
  });
export const grantsSchema = z.array(grantSchema).max(authLimits.grantsPerRole);

/** The body of a request that adds items to a list and removes others. */
export const listChangeSchema = <Item>(items: z.ZodType<Item[]>) =>
  z
    .strictObject({ add: items.default([]), remove: items.default([]) })
    .refine(({ add, remove }) => add.length + remove.length > 0, {
      error: 'expected at least one item in "add" or "remove"',
    });
