import type { Draft } from '../contract/draft.ts';
import { unlimitedQuota } from '../contract/when-full.ts';
import { jobsSlot } from './state.ts';

/* The exemptions from the memory quota that both job APIs share. */

/** A job's result, error or progress is accepted up to this multiple of the memory quota. */
export const jobOutputQuotaFactor = 1.25;
/** Job output up to this size is always accepted, so workers can drain a queue of any size. */
const smallOutputMaxBytes = 256;

export const getOutputQuotaFactor = (outputBytes: number): number =>
  outputBytes > smallOutputMaxBytes ? jobOutputQuotaFactor : unlimitedQuota;

/** An operator must be able to pause a queue that has jobs, or shorten its retention. */
export const getSettingsQuotaFactor = (
  { queue }: { readonly queue: string },
  draft: Draft,
): number => (draft.get(jobsSlot).table.queue(queue) === undefined ? 1 : unlimitedQuota);
