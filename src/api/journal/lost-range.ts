import { z } from 'zod';
import { counterMax } from '../../common/types.ts';

const seq = z.int().min(1).max(counterMax);

export const lostRangeSchema = z
  .strictObject({
    first: seq,
    last: seq,
    dryRun: z.boolean().optional(),
    force: z.boolean().optional(),
  })
  .refine(({ first, last }) => first <= last, {
    path: ['last'],
    error: 'expected a number from "first" on',
  });
export type LostRangeRequest = z.output<typeof lostRangeSchema>;
