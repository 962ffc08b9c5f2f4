import { z } from 'zod';
import { counterMax, mebibyte } from '../../common/types.ts';
import { checkStreamFilter, streamName } from './fields.ts';

const positiveInteger = z.int().min(1).max(counterMax);

/** A prefix follows the rule for names, so it cannot be empty. */
export const trimSchema = z
  .strictObject({
    stream: streamName.optional(),
    prefix: streamName.optional(),
    before: positiveInteger.optional(),
    olderThanMs: positiveInteger.optional(),
    dryRun: z.boolean().optional(),
    force: z.boolean().optional(),
  })
  .superRefine(checkStreamFilter);
export type TrimRequest = z.output<typeof trimSchema>;

export type TrimBody = {
  readonly trimmed: number;
  readonly streams?: number | undefined;
  readonly more?: boolean | undefined;
  readonly consumers?: readonly string[] | undefined;
  readonly first_kept: number;
  readonly last: number;
};

export const ruleMinBytes = mebibyte;

export const retentionRuleSchema = z.strictObject({
  prefix: streamName,
  maxAgeMs: positiveInteger.min(1000),
  maxBytes: positiveInteger.min(ruleMinBytes).optional(),
});
