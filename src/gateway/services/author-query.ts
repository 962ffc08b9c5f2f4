import { z } from 'zod';
import { boundedLabelSchema } from '../../api/jobs/job-fields.ts';

/** The size of the `by` field of the service operations. */
const authorMaxBytes = 100;

/**
 * Names the author of a change, in place of the caller's IP address. The name is only a label:
 * permissions and the author of an audit record come from the token.
 */
export const authorQuery = z.strictObject({ by: boundedLabelSchema(authorMaxBytes).optional() });
