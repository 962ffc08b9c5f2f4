import { z } from 'zod';
import { nameMaxBytes } from '../../machines/jobs/job.ts';
import { boundedNameSchema } from '../jobs/job-fields.ts';
import { pollMaxMs } from './requests.ts';

export const eventPollSchema = z.strictObject({
  queue: boundedNameSchema(nameMaxBytes),
  after: z.int().min(0),
  waitMs: z.int().min(0).max(pollMaxMs),
  names: z.array(z.string()).max(20).optional(),
});
