import { z } from 'zod';
import { counterMax, mebibyte } from '../../common/types.ts';
import { booleanParam } from '../core/fields.ts';
import { checkStreamFilter, nonEmptyPrefix, streamName } from './fields.ts';

const positiveInteger = z.int().min(1).max(counterMax);

export const endsInsideName = (prefix: string): boolean => /[\p{L}\p{N}]$/u.test(prefix);

export const trimSchema = z
  .strictObject({
    stream: streamName.optional(),
    prefix: nonEmptyPrefix.optional(),
    before: positiveInteger.optional(),
    olderThanMs: positiveInteger.optional(),
    dryRun: z.boolean().optional(),
    force: z.boolean().optional(),
    confirm: z.boolean().optional(),
  })
  .superRefine(checkStreamFilter);
export type TrimRequest = z.output<typeof trimSchema>;

export type TrimBody = {
  readonly trimmed: number;
  readonly streams?: number | undefined;
  readonly more?: boolean | undefined;
  readonly consumers?: readonly string[] | undefined;
  readonly losses?: readonly string[] | undefined;
  readonly first_kept: number;
  readonly last: number;
};

export const ruleMinBytes = mebibyte;

export const retentionRuleSchema = z.strictObject({
  prefix: nonEmptyPrefix,
  maxAgeMs: positiveInteger.min(1000),
  maxBytes: positiveInteger.min(ruleMinBytes).optional(),
  confirm: z.boolean().optional(),
});
export type RetentionRule = z.output<typeof retentionRuleSchema>;

/** A stored rule can have a prefix that looks like a pattern, and must stay removable. */
export const ruleRemovalQuery = z.strictObject({
  prefix: streamName,
  confirm: booleanParam().optional(),
});
