import { type ByteString, textOf } from '../../common/codec/byte-string.ts';
import { readStoredJson } from '../../common/codec/stored-json.ts';
import { dateMaxMs } from '../../machines/contract/input-rules.ts';
import type { NewJob } from '../../machines/jobs/add.ts';
import { type Attempt, idOf } from '../../machines/jobs/job.ts';
import type { Answer, ClaimedJob, QueryAnswer } from '../../machines/runtime/registry.ts';
import { rulesBody } from './retry-policy.ts';

/* Response bodies for jobs. Payloads, progress and results keep their original JSON bytes. */

type ListedJob = QueryAnswer<'jobs.list'>['jobs'][number];
type WholeJob = NonNullable<QueryAnswer<'jobs.get'>['found']>;

/** Capped at year 9999: releases up to 0.3.0 stored times that `Date` cannot represent. */
export const dateOf = (ms: number): string => new Date(Math.min(ms, dateMaxMs)).toISOString();

export const listedJob = (job: ListedJob) => ({
  id: idOf(job),
  queue: job.queue,
  type: job.type,
  group: job.group === '' ? null : job.group,
  state: job.state,
  priority: job.priority,
  attempt: job.attempt,
  max_attempts: job.maxAttempts,
  worker: job.worker ?? null,
  added_at: dateOf(job.addedAtMs),
  changed_at: dateOf(job.changedAtMs),
  starts_at: job.startsAtMs === undefined ? null : dateOf(job.startsAtMs),
  due_in_ms: job.dueInMs ?? null,
  payload_bytes: job.payloadBytes,
});

const wholeJob = ({ rules, run, after, ...job }: WholeJob) => ({
  ...listedJob(job),
  ...rulesBody(rules),
  lease_ms: run.claim?.leaseMs ?? rules.leaseMs,
  after: after.map(parentBody),
  token: run.claim === undefined ? null : run.token,
  attempts: run.attempts.map(attemptBody),
});

/** Serializes all details of a job to JSON. */
export const wholeJobText = (job: WholeJob): string =>
  withWritten(wholeJob(job), {
    payload: job.payload,
    progress: job.run.progress,
    result: job.run.result,
  });

/** The JSON body of `GET /v1/jobs/{id}`. */
export type JobBody = ReturnType<typeof wholeJob> & {
  readonly payload: unknown;
  readonly progress?: unknown;
  readonly result?: unknown;
};

const parentBody = ({ id, state }: WholeJob['after'][number]) => ({ id, state: state ?? null });

type Parents = NonNullable<QueryAnswer<'jobs.parents'>['found']>;

/** Serializes the states and results of a job's parents to JSON. */
export function parentsText({ parents, next }: Parents): string {
  const texts = parents.map(parent => withWritten(parentBody(parent), { result: parent.result }));
  return `{"jobs":[${texts.join(',')}],"next":${next ?? null}}`;
}

const attemptBody = ({ token, worker, startedAtMs, endedAtMs, end, error }: Attempt) => ({
  token,
  worker,
  started_at: dateOf(startedAtMs),
  ended_at: dateOf(endedAtMs),
  end,
  error: error === undefined ? null : textOf(error),
});

/** Returns the fields sent to a worker, except the raw payload and progress. */
export const claimedJob = (job: ClaimedJob) => ({
  id: idOf(job),
  token: job.run.token,
  queue: job.queue,
  type: job.type,
  group: job.group === '' ? null : job.group,
  priority: job.priority,
  attempt: job.attempt,
  max_attempts: job.maxAttempts,
  lease_ms: job.run.claim?.leaseMs ?? job.rules.leaseMs,
  timeout_ms: job.rules.timeoutMs ?? null,
  added_at: dateOf(job.addedAtMs),
});

export const claimedJobText = (job: ClaimedJob): string =>
  withWritten(claimedJob(job), { payload: job.payload, progress: job.run.progress });

/** A job in the response of `POST /v1/jobs/claim`. */
export type ClaimedBody = ReturnType<typeof claimedJob> & {
  readonly payload: unknown;
  readonly progress?: unknown;
};

/** Returns the ID and state of each added job, in request order. */
export const addedJobs = (
  jobs: readonly Pick<NewJob, 'name'>[],
  answer: Extract<Answer, { readonly op: 'jobs.add' }>,
) =>
  answer.jobs.map(({ number, state, isDuplicate }, place) => ({
    id: idOf({ name: jobs[place]?.name, number }),
    state,
    ...(isDuplicate ? { duplicate: true } : {}),
  }));

/** Serializes `body` and appends members whose values are already JSON. */
export function withWritten(
  body: object,
  written: Readonly<Record<string, ByteString | undefined>>,
): string {
  const members = Object.entries(written).flatMap(([name, json]) =>
    json === undefined ? [] : [`,"${name}":${readStoredJson(json)}`],
  );
  return `${JSON.stringify(body).slice(0, -1)}${members.join('')}}`;
}
