import { toBuffer } from '../../../common/codec/byte-string.ts';
import { findJob } from '../../../machines/bullmq/job-view.ts';
import type { States } from '../../../machines/contract/draft.ts';
import { getState } from '../../../machines/contract/draft.ts';
import { countChildren, getLinks } from '../../../machines/jobs/bull/bull-links.ts';
import { getJobId, type JobRecord } from '../../../machines/jobs/job.ts';
import { jobsSlot } from '../../../machines/jobs/state.ts';
import { countSteps } from '../../../machines/jobs/steps/step-store.ts';
import type { QueryName, QueryResult } from '../../../machines/runtime/registry.ts';
import type { ReplicatedState } from '../../../machines/runtime/replicated-state.ts';
import type { JobNotes } from '../../../transport/generated/gossipraft/JobNotes.ts';
import { createWaitSelector, summarizeSteps } from './step-summary.ts';

/** A listing shows this much of an error message. */
const listedErrorMaxBytes = 256;

/**
 * Returns the notes that accompany the result of a query. The encodings of the job queries are
 * fixed, so the reply carries the notes beside them, where older clients ignore them.
 */
export function describeJobNotes(
  { states }: ReplicatedState,
  name: QueryName,
  result: unknown,
): JobNotes[] {
  const describe = (
    jobs: readonly ({ readonly number: number } | undefined)[],
    select: (job: JobRecord) => JobNotes | undefined,
  ): JobNotes[] =>
    jobs.flatMap(listed => {
      const job = listed && getState(states, jobsSlot).table.get(listed.number);
      const notes = job && select(job);
      return job && notes ? [{ job: job.number, ...notes }] : [];
    });
  switch (name) {
    case 'jobs.get':
      return describe([(result as QueryResult<'jobs.get'>).found], job => selectAll(job, states));
    case 'jobs.claimed':
      return describe((result as QueryResult<'jobs.claimed'>).jobs, job =>
        selectForWorker(job, states),
      );
    case 'jobs.list': {
      const selectWaits = createWaitSelector(getState(states, jobsSlot));
      return describe(
        (result as QueryResult<'jobs.list'>).jobs,
        job => selectLastFailure(job) ?? selectWaits(job),
      );
    }
    default:
      return [];
  }
}

const selectTrace = ({ notes }: JobRecord): JobNotes | undefined =>
  notes?.trace === undefined ? undefined : { trace: notes.trace };

function selectForWorker(job: JobRecord, states: States): JobNotes | undefined {
  const count = countSteps(getState(states, jobsSlot), job.number);
  return count === 0 ? selectTrace(job) : { ...selectTrace(job), steps: { count } };
}

function selectAll(job: JobRecord, states: States): JobNotes | undefined {
  const steps = summarizeSteps(getState(states, jobsSlot), job);
  if ((job.notes ?? job.bull ?? steps) === undefined) return undefined;
  const { errors = [] } = job.notes ?? {};
  return {
    errors: errors.map(({ token, details }) => ({ token, details: toBuffer(details) })),
    ...selectTrace(job),
    ...selectBullmq(job, states),
    ...(steps && { steps }),
  };
}

function selectBullmq({ number, bull }: JobRecord, states: States): JobNotes | undefined {
  if (bull === undefined) return undefined;
  const { id, parent: ref, scheduler } = bull.spec;
  const parent = ref && findJob(getState(states, jobsSlot).table, ref);
  return {
    bullmq: {
      id,
      priority: bull.priority,
      children: countChildren(getLinks(states), number),
      ...(parent && { parent: getJobId(parent) }),
      ...(scheduler && { scheduler: scheduler.id }),
    },
  };
}

function selectLastFailure({ state, run }: JobRecord): JobNotes | undefined {
  const attempt = state === 'dead' || state === 'failed' ? run.attempts.at(-1) : undefined;
  if (attempt === undefined) return undefined;
  const { end, error } = attempt;
  // A cut inside a character leaves bytes that the streaming decoder holds back.
  const start = error && toBuffer(error).subarray(0, listedErrorMaxBytes);
  const message = start && new TextDecoder().decode(start, { stream: true });
  return { lastFailure: { end, ...(message && { error: message }) } };
}
