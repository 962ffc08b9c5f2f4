import { unreachable } from '../../../common/assert.ts';
import type { ValueOf } from '../../../common/codec/codec.ts';
import {
  byteString,
  count,
  enumeration,
  fields,
  flag,
  list,
  oneOf,
  optional,
  text,
} from '../../../common/codec/codecs.ts';
import { featureLevels } from '../../../common/feature-levels.ts';
import { createRowCounter, mapRows } from '../../../common/steps.ts';
import { quoteToken } from '../../../common/tokenize.ts';
import { mebibyte } from '../../../common/types.ts';
import { Aborted, type Draft } from '../../contract/draft.ts';
import {
  condition,
  operation,
  query,
  stepwiseOperation,
  unitCost,
} from '../../contract/machine.ts';
import { noResultBytes, resultWeights } from '../../contract/memory-estimate.ts';
import { remedy, remedyWithReserve } from '../../contract/when-full.ts';
import { failIfDeferred, promoteDueJobs } from '../bull/bull-lifecycle.ts';
import { getClaimCapacity, getQueueSettings } from '../configure.ts';
import { getGroupLimit } from '../groups.ts';
import {
  durationCodec,
  durationMaxMs,
  errorTextCodec,
  estimateJobBytes,
  getOutputLevel,
  isHeldUnder,
  type JobRecord,
  jobIdCodec,
  jobStateCodec,
  nameMaxBytes,
  progressMaxBytes,
  queueNameCodec,
  resultMaxBytes,
  workerNameCodec,
} from '../job.ts';
import {
  assignJob,
  type Claimant,
  completeJob,
  failAttempt,
  postponeJob,
  releaseJob,
  renewClaim,
} from '../lifecycle.ts';
import { jobsPerClaimMax } from '../limits.ts';
import { errorDetailsCodec } from '../notes.ts';
import { needsClaims, needsJobStatus, needsJobs } from '../permissions.ts';
import { type ClaimAllowance, getDraftAllowance, getOutputQuotaFactor } from '../quota-rules.ts';
import { type JobsState, jobsSlot } from '../state.ts';

export const queuesPerClaimMax = 100;

/**
 * A claim takes no further jobs once its total size reaches this limit. The last job may exceed it,
 * so that a large job can still be claimed.
 */
const claimMaxBytes = mebibyte;

/** A worker's request to claim jobs. */
export const claimRequestCodec = fields({
  /** Unique request ID, which prevents a retry from claiming a second set of jobs. */
  id: text({ min: 1, max: nameMaxBytes }),
  worker: workerNameCodec,
  /** The queues to claim from, in order of preference. */
  queues: list(queueNameCodec, { max: queuesPerClaimMax }),
  max: count({ min: 1, max: jobsPerClaimMax }),
  /** Overrides each job's own lease duration. */
  leaseMs: optional(durationCodec),
});
export type ClaimRequest = ValueOf<typeof claimRequestCodec>;

/** Assigns ready jobs to claim requests (`takers`), in request order. */
export const claimOperation = stepwiseOperation({
  code: 2,
  since: featureLevels.jobs,
  input: {
    /** The claim requests. */
    takers: list(claimRequestCodec, { max: jobsPerClaimMax }),
  },
  output: { tokens: list(count(), { max: jobsPerClaimMax }) },
  permission: ({ takers: claimRequests }, states) => needsClaims(claimRequests, states),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: ({ takers }) => takers.reduce((sum, { max }) => sum + max, 0),
  *apply(draft, { takers: requests }) {
    const isStepOver = createRowCounter();
    const { table } = draft.get(jobsSlot);
    const tokens: number[] = [];
    for (const request of requests) {
      // Two successive leaders may have proposed the same request.
      if (table.claimed(request.id).length > 0) continue;
      const jobsMax = Math.min(request.max, jobsPerClaimMax - tokens.length);
      const claimed = claimJobs(draft, request, jobsMax);
      tokens.push(...claimed);
      if (isStepOver(request.queues.length + claimed.length)) yield;
    }
    return { tokens };
  },
  text: ({ takers: requests }) =>
    `JOBS CLAIM ${requests.map(({ worker }) => quoteToken(worker)).join(' ')}`,
});

function claimJobs(
  draft: Draft,
  request: Claimant & Pick<ClaimRequest, 'queues'>,
  jobsMax: number,
): number[] {
  const tokens: number[] = [];
  let bytes = 0;
  for (const name of request.queues) {
    promoteDueJobs(draft, name, draft.at.wallMs);
    const allowance = getDraftAllowance(draft, name);
    const tokensMax = Math.min(jobsMax, tokens.length + allowance.count);
    while (tokens.length < tokensMax && bytes < claimMaxBytes) {
      const job = findNextJob(draft, name, allowance);
      if (job === undefined) break;
      bytes += estimateJobBytes(job);
      if (!failIfDeferred(draft, job)) tokens.push(assignJob(draft, job, request));
      if (allowance.onlyJob !== undefined) break;
    }
  }
  return tokens;
}

/** Returns the next job that the queue's limits allow to be claimed. */
export function findNextJob(
  draft: Draft,
  queue: string,
  allowance: ClaimAllowance,
): JobRecord | undefined {
  if (allowance.count === 0) return undefined;
  const state = draft.get(jobsSlot);
  const { table } = state;
  const { nowMs } = draft.at;
  const settings = getQueueSettings(state, queue);
  if (settings !== undefined && getClaimCapacity(state, queue, nowMs).count === 0) return undefined;
  const limit = getGroupLimit(state, queue, { concurrency: settings?.groupConcurrency, nowMs });
  return allowance.onlyJob ?? table.get(table.queue(queue)?.next(limit) ?? 0);
}

const result = optional(byteString({ max: resultMaxBytes }));
const claimRefFields = { id: jobIdCodec, token: count() };

const failureFields = {
  ...claimRefFields,
  error: errorTextCodec,
  isFinal: flag,
  /** Delay before the next attempt. Overrides the job's backoff policy. */
  delayMs: optional(count({ max: durationMaxMs })),
};

/** The requests that a worker can make for a job it holds. */
const settleCodecs = {
  complete: fields({ ...claimRefFields, result }),
  fail: fields(failureFields),
  failWithDetails: fields({ ...failureFields, details: errorDetailsCodec }),
  postpone: fields({ ...claimRefFields, delayMs: durationCodec }),
  release: fields(claimRefFields),
  heartbeat: fields({
    ...claimRefFields,
    progress: optional(byteString({ max: progressMaxBytes })),
  }),
};
type SettleRequest = {
  [Kind in keyof typeof settleCodecs]: { readonly type: Kind } & ValueOf<
    (typeof settleCodecs)[Kind]
  >;
}[keyof typeof settleCodecs];
const settleRequestCodec = oneOf<SettleRequest>('type', {
  complete: { code: 1, shape: settleCodecs.complete },
  fail: { code: 2, shape: settleCodecs.fail },
  release: { code: 3, shape: settleCodecs.release },
  heartbeat: { code: 4, shape: settleCodecs.heartbeat },
  failWithDetails: { code: 5, shape: settleCodecs.failWithDetails },
  postpone: { code: 6, shape: settleCodecs.postpone },
});

/** The outcome of a settle request. `stale` means that the token no longer holds the job. */
const outcomeCodec = fields({
  type: enumeration('accepted', 'cancelled', 'stale', 'notFound'),
  state: optional(jobStateCodec),
});
type Outcome = ValueOf<typeof outcomeCodec>;

/**
 * Applies workers' reports on claimed jobs (see `settleCodecs`) in order. The
 * `words` field holds the reports. A stale fencing token fails only its own report.
 */
export const settleOperation = stepwiseOperation({
  code: 3,
  since: featureLevels.jobs,
  input: {
    /** The settle requests: completions, failures, releases and renewals. */
    words: list(settleRequestCodec, { max: jobsPerClaimMax }),
  },
  output: { outcomes: list(outcomeCodec, { max: jobsPerClaimMax }) },
  inputLevel: ({ words: requests }) => Math.max(0, ...requests.map(getRequestLevel)),
  permission: ({ words: settleRequests }, states) =>
    needsJobs(
      'work',
      settleRequests.map(({ id }) => id),
      states,
    ),
  proposedBy: 'client',
  isAudited: false,
  whenFull: {
    ...remedy,
    quotaFactor: ({ words }, draft) =>
      getOutputQuotaFactor(Math.max(0, ...words.map(measureOutput)), draft),
    // Fencing tokens deduplicate the reports.
    recordRoom: 'spare',
  },
  resultBytes: ({ outcomes }) => outcomes.length * resultWeights.jobOutcome,
  cost: ({ words }) => words.length,
  *apply(draft, { words: requests }) {
    return { outcomes: yield* mapRows(requests, request => settleJob(draft, request)) };
  },
  text: ({ words: requests }) => `JOBS ${requests.map(formatSettleRequest).join(' ')}`,
});

type JobOutput = { readonly id: string } & {
  readonly [Field in 'result' | 'error' | 'progress' | 'details']?: string | undefined;
};

const measureOutput = ({ result, error, progress, details = '' }: JobOutput): number =>
  (result ?? error ?? progress ?? '').length + details.length;

function getRequestLevel(request: SettleRequest): number {
  if (request.type === 'failWithDetails' || request.type === 'postpone')
    return featureLevels.jobNotes;
  const { result = '', progress = '' }: JobOutput = request;
  return getOutputLevel(result.length, progress.length);
}

const formatSettleRequest = ({ type, id, token }: SettleRequest): string =>
  `${type.toUpperCase()} ${quoteToken(id)} ${token}`;

function settleJob(draft: Draft, request: SettleRequest): Outcome {
  const { table } = draft.get(jobsSlot);
  const job = table.find(request.id);
  if (job === undefined) return { type: 'notFound', state: undefined };
  const { token, claim: activeClaim } = job.run;
  if (token !== request.token || token === 0) return { type: 'stale', state: job.state };
  if (activeClaim === undefined) return { type: getRetryOutcome(job, request), state: job.state };
  applySettleRequest(draft, job, request);
  return { type: 'accepted', state: table.get(job.number)?.state };
}

function applySettleRequest(draft: Draft, job: JobRecord, request: SettleRequest): void {
  switch (request.type) {
    case 'complete':
      completeJob(draft, job, request.result);
      break;
    case 'fail':
    case 'failWithDetails':
      failAttempt(draft, job, { ...request, end: 'failed' });
      break;
    case 'postpone':
      postponeJob(draft, job, request.delayMs);
      break;
    case 'release':
      releaseJob(draft, job);
      break;
    case 'heartbeat':
      renewClaim(draft, job, request.progress);
      break;
    default:
      unreachable(request);
  }
}

/**
 * Returns the outcome of a worker's report for an attempt that has already ended. A repeat of the
 * report that ended the attempt is accepted again.
 */
function getRetryOutcome({ run }: JobRecord, request: SettleRequest): Outcome['type'] {
  const lastAttempt = run.attempts.at(-1);
  const attemptOutcome = lastAttempt?.token === run.token ? lastAttempt.end : 'released';
  if (attemptOutcome === 'cancelled') return 'cancelled';
  const isRepeatedReport =
    (request.type === 'complete' && attemptOutcome === 'done' && request.result === run.result) ||
    ('error' in request && attemptOutcome === 'failed' && request.error === lastAttempt?.error) ||
    ((request.type === 'release' || request.type === 'postpone') && attemptOutcome === 'released');
  return isRepeatedReport ? 'accepted' : 'stale';
}

/** True if the job is currently claimed under this token. */
export const claimHeldCondition = condition({
  code: 1,
  input: claimRefFields,
  permission: ({ id }, states) => needsJobStatus([id], states),
  cost: unitCost,
  holds: (draft, { id, token }) => isHeldUnder(draft.get(jobsSlot).table.find(id), token),
});

function requireHeldJob(draft: Draft, id: string, token: number): JobRecord {
  const job = draft.get(jobsSlot).table.find(id);
  if (job === undefined || !isHeldUnder(job, token)) throw new Aborted('jobNotHeld');
  return job;
}

/** Aborts the transaction unless the job is claimed under this token. */
export const guardOperation = operation({
  code: 23,
  since: featureLevels.jobFences,
  input: claimRefFields,
  output: {},
  permission: ({ id }, states) => needsJobStatus([id], states),
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { id, token }) => {
    requireHeldJob(draft, id, token);
    return {};
  },
  text: ({ id, token }) => `JOBS GUARD ${quoteToken(id)} ${token}`,
});

/** Completes a job or aborts the transaction, so its other writes take effect exactly once. */
export const finishOperation = operation({
  code: 8,
  since: featureLevels.jobs,
  inputLevel: ({ result = '' }) => getOutputLevel(result.length),
  input: { ...claimRefFields, result },
  output: {},
  permission: ({ id }, states) => needsJobs('work', [id], states),
  proposedBy: 'client',
  isAudited: false,
  whenFull: {
    ...remedy,
    quotaFactor: (input, draft) => getOutputQuotaFactor(measureOutput(input), draft),
    recordRoom: 'reserveForAll',
  },
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { id, token, result }) => {
    completeJob(draft, requireHeldJob(draft, id, token), result);
    return {};
  },
  text: ({ id, token }) => `JOBS FINISH ${quoteToken(id)} ${token}`,
});

/** `lost` means that the claim has ended or the job no longer exists. */
const claimStatusCodec = enumeration('held', 'cancelled', 'lost');

/** Checks whether claims are still held. Workers can poll this without writing to the log. */
export const checkClaims = query({
  input: { jobs: list(fields(claimRefFields), { max: jobsPerClaimMax }) },
  output: { standings: list(claimStatusCodec) },
  permission: ({ jobs }, states) =>
    needsJobStatus(
      jobs.map(({ id }) => id),
      states,
    ),
  cost: (_: JobsState, { jobs }) => jobs.length,
  execute: ({ table }: JobsState, { jobs }) => ({
    standings: jobs.map(({ id, token }) => getClaimStatus(table.find(id), token)),
  }),
});

function getClaimStatus(
  job: JobRecord | undefined,
  token: number,
): ValueOf<typeof claimStatusCodec> {
  if (isHeldUnder(job, token)) return 'held';
  const lastAttempt = job?.run.attempts.at(-1);
  return lastAttempt?.token === token && lastAttempt.end === 'cancelled' ? 'cancelled' : 'lost';
}
