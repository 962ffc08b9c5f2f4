import { featureLevels } from '../../common/feature-levels.ts';
import { mebibyte } from '../../common/types.ts';
import { type Draft, getState, type QuotaUsage, type States } from '../contract/draft.ts';
import { unlimitedQuota } from '../contract/when-full.ts';
import { countChildren, getLinks, measureChildResults } from './bull/bull-links.ts';
import type { JobRecord } from './job.ts';
import type { QueueIndex } from './queue-index.ts';
import { unsetCount } from './settings.ts';
import { type JobsState, jobsSlot } from './state.ts';
import { countSteps, stepWeigher } from './steps/step-store.ts';

/*
 * How both job APIs behave at the memory quota. New jobs stop at the quota. Above it lies a headroom
 * for work that exists: claims stop halfway up, which leaves the other half to the outcomes of the
 * jobs that are running. All of this is replicated behaviour.
 */

/** Half of the quota, but room for 32 of the largest results unless the quota is tiny. */
const getHeadroomBytes = (quotaBytes: number): number =>
  Math.max(quotaBytes / 2, Math.min(2 * quotaBytes, 32 * mebibyte));

/** The usage up to which all queues get claims. */
export const getClaimLimitBytes = (quotaBytes: number): number =>
  quotaBytes + getHeadroomBytes(quotaBytes) / 2;

/** The usage up to which outcomes of any size are recorded. */
const getOutcomeLimitBytes = (quotaBytes: number): number =>
  quotaBytes + getHeadroomBytes(quotaBytes);

/** Returns a limit as a multiple of the quota. Below the feature level, it is the quota. */
const toQuotaFactor =
  (getLimitBytes: (quotaBytes: number) => number) =>
  ({ level, quota }: Draft): number =>
    level < featureLevels.outcomeRoom || quota === undefined
      ? 1
      : getLimitBytes(quota.quotaBytes) / quota.quotaBytes;

export const getClaimQuotaFactor = toQuotaFactor(getClaimLimitBytes);
export const getOutcomeQuotaFactor = toQuotaFactor(getOutcomeLimitBytes);

/** The limit on changes to jobs that no worker holds, and on all output below the feature level. */
export const jobChangeQuotaFactor = 1.25;
/** Job output up to this size is always accepted, so workers can drain a queue of any size. */
const smallOutputMaxBytes = 256;

/** The limit on a result, an error, progress or a log of a job that a worker holds. */
export const getOutputQuotaFactor = (outputBytes: number, draft: Draft): number =>
  outputBytes > smallOutputMaxBytes
    ? Math.max(jobChangeQuotaFactor, getOutcomeQuotaFactor(draft))
    : unlimitedQuota;

/**
 * Whether a claimed job may start a step. Steps stop above claims, so that a job that cleans up can
 * have steps, and below outcomes, so that the result of a started step can be recorded. A job that
 * has steps goes on beyond outcomes, because only its end frees their memory.
 */
export function hasRoomForStep(draft: Draft, hasSteps: boolean): boolean {
  const { usedBytes = 0, quotaBytes = 0 } = draft.quota?.measure(draft) ?? {};
  if (hasSteps && draft.level >= featureLevels.stepControl)
    return usedBytes <= getOutcomeLimitBytes(quotaBytes) + getHeadroomBytes(quotaBytes) / 4;
  return 2 * usedBytes <= getClaimLimitBytes(quotaBytes) + getOutcomeLimitBytes(quotaBytes);
}

/** An operator must be able to pause a queue that has jobs, or shorten its retention. */
export const getSettingsQuotaFactor = (
  { queue }: { readonly queue: string },
  draft: Draft,
): number => (draft.get(jobsSlot).table.queue(queue) === undefined ? 1 : unlimitedQuota);

/** The memory that an attempt adds apart from its output. */
const attemptBytes = 1024;
/** The largest result together with the largest progress. */
const outputMaxBytes = 2 * mebibyte;

/** How many more jobs of a queue may be claimed. `onlyJob` takes the place of the next job. */
export type ClaimAllowance = { readonly count: number; readonly onlyJob?: JobRecord };

const unlimitedClaims: ClaimAllowance = { count: Number.POSITIVE_INFINITY };

/**
 * Returns the claims whose outcomes can be recorded.
 *
 * Each claim reserves the average output of the queue's finished jobs. Beyond the claim limit, only
 * queues that did not fill the memory go on, such as the one whose job cleans up. They reserve the
 * largest output, and can always run one job.
 */
export function getClaimAllowance(
  { states, level }: { readonly states: States; readonly level: number },
  queue: string,
  usage: QuotaUsage | undefined,
): ClaimAllowance {
  const state = getState(states, jobsSlot);
  const index = state.table.queue(queue);
  if (index === undefined || usage === undefined) return unlimitedClaims;
  const resumption =
    level < featureLevels.stepControl ? undefined : getResumption(state, queue, index, usage);
  if (resumption !== undefined) return resumption;
  const { usedBytes, quotaBytes } = usage;
  const { count, outputBytes } = index.finished;
  const expectedBytes = attemptBytes + outputBytes / Math.max(1, count);
  const reservedBytes = Math.min(outputMaxBytes, getHeadroomBytes(quotaBytes) / 16);
  const largestOutcomesMax = (getOutcomeLimitBytes(quotaBytes) - usedBytes) / reservedBytes;
  const shareBytes = quotaBytes / 4 / Math.max(4, state.table.queueCount);
  let claimsMax = (getClaimLimitBytes(quotaBytes) - usedBytes) / expectedBytes;
  if (measureRetainedBytes(states, level, queue, index) <= shareBytes)
    claimsMax = Math.max(claimsMax, 1, largestOutcomesMax);
  const claimedCount = index.countOf('claimed');
  if (claimsMax >= 1 || claimedCount > 0 || largestOutcomesMax < 1)
    return { count: Math.max(0, Math.floor(claimsMax) - claimedCount) };
  const onlyJob = state.groupRules.has(queue) ? undefined : findResultReader(states, index);
  return onlyJob === undefined ? { count: 0 } : { count: 1, onlyJob };
}

const scannedJobsMax = 1000;

/**
 * If steps have filled the memory, a queue resumes its jobs that have steps and starts no others.
 * Returns undefined if that rule does not apply.
 */
function getResumption(
  state: JobsState,
  queue: string,
  index: QueueIndex,
  { usedBytes, quotaBytes }: QuotaUsage,
): ClaimAllowance | undefined {
  if (usedBytes <= getClaimLimitBytes(quotaBytes)) return undefined;
  const { isOrdered = false, rate } = state.groupRules.get(queue) ?? {};
  if (rate !== undefined || state.steps.weigh(stepWeigher) <= quotaBytes / 4) return undefined;
  const { groupConcurrency = Number.POSITIVE_INFINITY } =
    state.configured.get(queue)?.settings ?? {};
  const hasFreeSlot = ({ group }: JobRecord): boolean =>
    isOrdered
      ? index.countClaimedIn(group) === 0 && !index.hasRetryingJob(group)
      : index.countClaimedIn(group) < groupConcurrency;
  for (const number of index.listStarted('ready', scannedJobsMax)) {
    const onlyJob = state.table.get(number);
    if (onlyJob && hasFreeSlot(onlyJob) && countSteps(state, number) > 0)
      return { count: 1, onlyJob };
  }
  for (const number of index.listStarted('delayed', scannedJobsMax))
    if (countSteps(state, number) > 0) return { count: 0 };
  return undefined;
}

/** Returns the memory that grows if the queue finishes more jobs. */
function measureRetainedBytes(
  states: States,
  level: number,
  queue: string,
  index: QueueIndex,
): number {
  const { table, configured } = getState(states, jobsSlot);
  // Retention bounds the number of done jobs, so then only their output can grow.
  const { done: keptCount = unsetCount } = configured.get(queue)?.settings.keep ?? {};
  const isCountBounded = !index.bull?.size || keptCount !== unsetCount;
  const { bytes, outputBytes, unsuccessfulBytes } = index.finished;
  const keptBytes = level < featureLevels.keptJobs ? 0 : unsuccessfulBytes;
  const finishedBytes = isCountBounded ? Math.max(outputBytes, keptBytes) : bytes;
  // The result of a BullMQ child stays with its parent, even if the child is removed.
  const isChildNext = table.get(index.next() ?? 0)?.bull?.spec.parent !== undefined;
  return finishedBytes + (isChildNext ? measureChildResults(getLinks(states)) : 0);
}

/**
 * Returns a ready job that needs the results of other jobs. Those cannot be removed before it has
 * run, so holding it back could stop its queue for good. BullMQ puts such a job first.
 */
function findResultReader(states: States, index: QueueIndex): JobRecord | undefined {
  const next = index.next() ?? 0;
  const hasChildren = countChildren(getLinks(states), next) > 0;
  return getState(states, jobsSlot).table.get(
    hasChildren ? next : (index.firstReadyDependent ?? 0),
  );
}

/** Like `getClaimAllowance`, within a transaction. */
export const getDraftAllowance = (draft: Draft, queue: string): ClaimAllowance =>
  draft.level < featureLevels.outcomeRoom
    ? unlimitedClaims
    : getClaimAllowance(draft, queue, draft.quota?.measure(draft));
