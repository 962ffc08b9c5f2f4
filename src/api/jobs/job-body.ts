import type { NotedJob, StepSummary } from '../../client/read/job-notes.ts';
import { type ByteString, decodeUtf8 } from '../../common/codec/byte-string.ts';
import { readStoredJson } from '../../common/codec/stored-json.ts';
import type { NewJob } from '../../machines/jobs/add.ts';
import { type Attempt, getJobId } from '../../machines/jobs/job.ts';
import type { ClaimedJob, QueryResult } from '../../machines/runtime/registry.ts';
import { formatDate } from '../core/format-date.ts';
import type { AddResult } from './add-operation.ts';
import { parseErrorDetails, toTraceBody } from './job-notes.ts';
import { toRetryPolicyBody } from './retry-policy.ts';

/* Response bodies for jobs. Payloads, progress and results keep their original JSON bytes. */

type ListedJob = QueryResult<'jobs.list'>['jobs'][number] & NotedJob;
type JobDetails = NonNullable<QueryResult<'jobs.get'>['found']> & NotedJob;

const toJobFields = (job: ListedJob) => ({
  id: getJobId(job),
  queue: job.queue,
  type: job.type,
  group: job.group === '' ? null : job.group,
  state: job.state,
  priority: job.priority,
  attempt: job.attempt,
  max_attempts: job.maxAttempts,
  worker: job.worker ?? null,
  added_at: formatDate(job.addedAtMs),
  changed_at: formatDate(job.changedAtMs),
  starts_at: job.startsAtMs === undefined ? null : formatDate(job.startsAtMs),
  due_in_ms: job.dueInMs ?? null,
  payload_bytes: job.payloadBytes,
  ...(job.notes?.lastFailure && { last_failure: job.notes.lastFailure }),
  ...(job.notes?.holdsGroup && { holds_group: true }),
});

export const toJobSummary = (job: ListedJob) => ({
  ...toJobFields(job),
  ...(job.notes?.steps && { waiting_for: toStepSummaries(job.notes.steps.waiting) }),
});

/** A job in the response of `GET /v1/jobs`. */
export type JobSummaryBody = ReturnType<typeof toJobSummary>;

const toJobDetails = ({ rules, run, after, ...job }: JobDetails) => ({
  ...toJobFields(job),
  ...toRetryPolicyBody(rules),
  lease_ms: run.claim?.leaseMs ?? rules.leaseMs,
  after: after.map(toParentBody),
  token: run.claim === undefined ? null : run.token,
  attempts: run.attempts.map(attempt => ({
    ...toAttemptBody(attempt),
    ...parseErrorDetails(job.notes?.errors.find(({ token }) => token === attempt.token)?.details),
  })),
  ...toTraceBody(job.notes?.trace),
  ...(job.notes?.bullmq && { bullmq: job.notes.bullmq }),
  ...(job.notes?.steps && {
    step_count: job.notes.steps.count,
    steps: job.notes.steps.recent.map(toStepSummary),
    waiting_for: job.notes.steps.waiting.map(toStepSummary),
    unread_messages: job.notes.steps.unreadMessages,
  }),
  ...toKeptFailures(job),
});

export function toKeptFailures(job: ListedJob | undefined): { kept_failures?: readonly string[] } {
  const names = job?.notes?.steps?.keptFailures ?? [];
  return names.length === 0 ? {} : { kept_failures: names };
}

export const toStepFields = (step: StepSummary) => ({
  kind: step.kind,
  name: step.name,
  state: step.state,
  attempt: step.attempt,
  changed_at: formatDate(step.changedAtMs),
  waits_until: step.waitsUntilMs === 0 ? null : formatDate(step.waitsUntilMs),
});

const toStepSummary = (step: StepSummary) => ({
  ...toStepFields(step),
  error: step.error ?? null,
  ...(step.startedAtMs ? { started_at: formatDate(step.startedAtMs) } : {}),
  ...(step.resultPreview ? { result_preview: step.resultPreview } : {}),
});

const toStepSummaries = (
  steps: readonly StepSummary[],
): readonly ReturnType<typeof toStepSummary>[] => steps.map(toStepSummary);

/** Serializes all details of a job to JSON. */
export const serializeJob = (job: JobDetails): string =>
  stringifyWithRaw(toJobDetails(job), {
    payload: job.payload,
    progress: job.run.progress,
    result: job.run.result,
  });

/** The JSON body of `GET /v1/jobs/{id}`. */
export type JobBody = ReturnType<typeof toJobDetails> & {
  readonly payload: unknown;
  readonly progress?: unknown;
  readonly result?: unknown;
};

const toParentBody = ({ id, state }: JobDetails['after'][number]) => ({ id, state: state ?? null });

type Parents = NonNullable<QueryResult<'jobs.parents'>['found']>;

/** Serializes the states and results of a job's parents to JSON. */
export function serializeParents({ parents, next }: Parents): string {
  const parentJsonTexts = parents.map(parent =>
    stringifyWithRaw(toParentBody(parent), { result: parent.result }),
  );
  return `{"jobs":[${parentJsonTexts.join(',')}],"next":${next ?? null}}`;
}

const toAttemptBody = ({ token, worker, startedAtMs, endedAtMs, end, error }: Attempt) => ({
  token,
  worker,
  started_at: formatDate(startedAtMs),
  ended_at: formatDate(endedAtMs),
  end,
  error: error === undefined ? null : decodeUtf8(error),
});

/**
 * Returns the fields of a claimed job that are sent to the worker. The payload and progress are
 * left out, because they are appended as raw JSON.
 */
export const toClaimedJob = (job: ClaimedJob & NotedJob) => ({
  id: getJobId(job),
  token: job.run.token,
  queue: job.queue,
  type: job.type,
  group: job.group === '' ? null : job.group,
  priority: job.priority,
  attempt: job.attempt,
  max_attempts: job.maxAttempts,
  lease_ms: job.run.claim?.leaseMs ?? job.rules.leaseMs,
  timeout_ms: job.rules.timeoutMs ?? null,
  added_at: formatDate(job.addedAtMs),
  ...toTraceBody(job.notes?.trace),
  ...(job.notes?.steps && { step_count: job.notes.steps.count }),
});

export const serializeClaimedJob = (job: ClaimedJob): string =>
  stringifyWithRaw(toClaimedJob(job), { payload: job.payload, progress: job.run.progress });

/** A job in the response of `POST /v1/jobs/claim`. */
export type ClaimedBody = ReturnType<typeof toClaimedJob> & {
  readonly payload: unknown;
  readonly progress?: unknown;
};

/**
 * Returns the ID and state of each added job, in request order. The state is `removed` for a
 * throttled duplicate of a job that no longer exists.
 */
export const toAddedJobs = (jobs: readonly Pick<NewJob, 'name'>[], answer: AddResult) =>
  answer.jobs.map(({ number, state, isDuplicate }, index) => ({
    id: getJobId({ name: jobs[index]?.name, number }),
    state: state ?? ('removed' as const),
    ...(isDuplicate ? { duplicate: true } : {}),
  }));

/** Serializes `body` and appends members whose values are already JSON. */
export function stringifyWithRaw(
  body: object,
  rawMembers: Readonly<Record<string, ByteString | undefined>>,
): string {
  const serializedMembers = Object.entries(rawMembers).flatMap(([name, json]) =>
    json === undefined ? [] : [`,"${name}":${readStoredJson(json)}`],
  );
  return `${JSON.stringify(body).slice(0, -1)}${serializedMembers.join('')}}`;
}
