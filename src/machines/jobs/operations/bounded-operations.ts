import type { ValueOf } from '../../../common/codec/codec.ts';
import { count, fields, optional } from '../../../common/codec/codecs.ts';
import { featureLevels } from '../../../common/feature-levels.ts';
import type { Draft } from '../../contract/draft.ts';
import { operation } from '../../contract/machine.ts';
import { mirrorToken } from '../bull/bull-job.ts';
import type { JobRecord } from '../job.ts';
import { jobsSlot } from '../state.ts';
import {
  applyToEligible,
  type JobSelector,
  manageMatchingJobs,
  selectJobs,
} from './admin-operations.ts';
import { clean, deleteUnneeded } from './delete-operations.ts';

/*
 * The bulk actions whose pages cover only the jobs that were in the state at the first page. Otherwise
 * a retry would reach the jobs that have died again, and a cancellation those added since.
 */

const bulkCursorCodec = fields({
  line: count(),
  place: count(),
  /** The token that the first page took. 0 asks for that page. */
  startToken: count(),
});
export type BulkCursor = ValueOf<typeof bulkCursorCodec>;

/** Whether a sort key or token was issued since `startToken`, for the back or the front of a queue. */
const isLater = (key: number, startToken: number): boolean =>
  key >= startToken && key <= mirrorToken(startToken);

function selectEarlierJobs(
  draft: Draft,
  selector: JobSelector & { readonly from: BulkCursor },
): { readonly jobs: readonly JobRecord[]; readonly next: BulkCursor | undefined } {
  const { jobs, next } = selectJobs(draft.get(jobsSlot), selector, draft.at.wallMs);
  if (selector.from.startToken === 0 && next === undefined) return { jobs, next };
  const startToken = selector.from.startToken || draft.nextToken();
  // A released job or one of an ordered group keeps its sort key, so only its claim shows that it has run.
  const earlierJobs = jobs.filter(
    ({ sortKey, run }) => !isLater(sortKey, startToken) && !isLater(run.token, startToken),
  );
  if (next === undefined) return { jobs: earlierJobs, next };
  // Passing over the later keys ends the action even if jobs arrive faster than it scans them.
  const place = isLater(next.place, startToken) ? mirrorToken(startToken) + 1 : next.place;
  return { jobs: earlierJobs, next: { line: next.line, place, startToken } };
}

const manageInput = { ...manageMatchingJobs.input, from: bulkCursorCodec };
const manageOutput = { ...manageMatchingJobs.output, next: optional(bulkCursorCodec) };

export const manageEarlierJobs = operation<typeof manageInput, typeof manageOutput>({
  ...manageMatchingJobs,
  code: 21,
  since: featureLevels.boundedBulkActions,
  input: manageInput,
  output: manageOutput,
  apply: (draft, { action, ...selector }) => {
    const { jobs, next } = selectEarlierJobs(draft, selector);
    return { count: applyToEligible(draft, action, jobs), next };
  },
});

const cleanInput = { ...clean.input, from: bulkCursorCodec };
const cleanOutput = { ...clean.output, next: optional(bulkCursorCodec) };

export const cleanEarlierJobs = operation<typeof cleanInput, typeof cleanOutput>({
  ...clean,
  code: 22,
  since: featureLevels.boundedBulkActions,
  input: cleanInput,
  output: cleanOutput,
  apply: (draft, { limit, ...selector }) => {
    const { jobs, next } = selectEarlierJobs(draft, selector);
    return { ids: deleteUnneeded(draft, jobs, limit), next };
  },
});
