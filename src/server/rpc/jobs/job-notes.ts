import { toBuffer } from '../../../common/codec/byte-string.ts';
import { findJob } from '../../../machines/bullmq/job-view.ts';
import type { States } from '../../../machines/contract/draft.ts';
import { getState } from '../../../machines/contract/draft.ts';
import { countChildren, getLinks } from '../../../machines/jobs/bull/bull-links.ts';
import { isGroupHolder } from '../../../machines/jobs/groups.ts';
import { getJobId, type JobRecord } from '../../../machines/jobs/job.ts';
import { jobsSlot } from '../../../machines/jobs/state.ts';
import { countSteps } from '../../../machines/jobs/steps/step-store.ts';
import type { QueryResult } from '../../../machines/runtime/registry.ts';
import type { JobNotes } from '../../../transport/generated/gossipraft/JobNotes.ts';
import type { ServerContext } from '../../core/server-context.ts';
import type { ResultHandlers } from '../reads/result-handlers.ts';
import { toExcerpt } from './excerpt.ts';
import { createWaitSelector, summarizeSteps } from './step-summary.ts';

/**
 * Adds notes to the results of the job queries. Their encodings are fixed, so the reply carries the
 * notes beside them.
 */
export const jobResultHandlers: ResultHandlers = {
  'jobs.get': (context, { found }) => collectNotes(context, [found], selectAll),
  'jobs.claimed': describeClaimedJobs,
  'jobs.list': (context, { jobs }) => {
    const selectWaits = createWaitSelector(getState(context.applyLoop.state.states, jobsSlot));
    return collectNotes(
      context,
      jobs,
      (job, states) => selectLastFailure(job, states) ?? selectWaits(job),
    );
  },
};

export function describeClaimedJobs(
  context: ServerContext,
  { jobs }: QueryResult<'jobs.claimed'>,
): { readonly jobNotes: JobNotes[] } {
  return collectNotes(context, jobs, selectForWorker);
}

function collectNotes(
  { applyLoop }: ServerContext,
  jobs: readonly ({ readonly number: number } | undefined)[],
  select: (job: JobRecord, states: States) => JobNotes | undefined,
): { readonly jobNotes: JobNotes[] } {
  const { states } = applyLoop.state;
  const jobNotes = jobs.flatMap(listed => {
    const job = listed && getState(states, jobsSlot).table.get(listed.number);
    const notes = job && select(job, states);
    return job && notes ? [{ job: job.number, ...notes }] : [];
  });
  return { jobNotes };
}

const selectTrace = ({ notes }: JobRecord): JobNotes | undefined =>
  notes?.trace === undefined ? undefined : { trace: notes.trace };

function selectForWorker(job: JobRecord, states: States): JobNotes | undefined {
  const count = countSteps(getState(states, jobsSlot), job.number);
  return count === 0 ? selectTrace(job) : { ...selectTrace(job), steps: { count } };
}

function selectAll(job: JobRecord, states: States): JobNotes | undefined {
  const steps = summarizeSteps(getState(states, jobsSlot), job);
  const holdsGroup = isGroupHolder(getState(states, jobsSlot), job);
  if ((job.notes ?? job.bull ?? steps) === undefined && !holdsGroup) return undefined;
  const { errors = [] } = job.notes ?? {};
  return {
    errors: errors.map(({ token, details }) => ({ token, details: toBuffer(details) })),
    ...selectTrace(job),
    ...selectBullmq(job, states),
    ...(steps && { steps }),
    holdsGroup,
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

function selectLastFailure(job: JobRecord, states: States): JobNotes | undefined {
  const { state, run } = job;
  const attempt = state === 'dead' || state === 'failed' ? run.attempts.at(-1) : undefined;
  if (attempt === undefined) return undefined;
  const { end, error } = attempt;
  const message = error && toExcerpt(toBuffer(error));
  const holdsGroup = isGroupHolder(getState(states, jobsSlot), job);
  return { lastFailure: { end, ...(message && { error: message }) }, holdsGroup };
}
