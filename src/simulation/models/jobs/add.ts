import type { NewJob } from '../../../machines/jobs/add.ts';
import {
  defaultRetryRules,
  initialRunState,
  type JobDependencies,
  type JobRecord,
  type JobRules,
} from '../../../machines/jobs/job.ts';
import { ModelAborted, type ModelDraft } from '../model-draft.ts';
import {
  findJob,
  getJobsData,
  getQueueSettings,
  isFinished,
  listJobs,
  putJob,
  transitionJob,
} from './data.ts';

/** Resolves a job's rules. Its own values override the queue's, which override the defaults. */
function resolveRules(draft: ModelDraft, { queue, rules }: NewJob): JobRules {
  const queueRules = getQueueSettings(draft, queue).rules;
  const overrides = [rules, queueRules].map(given =>
    Object.fromEntries(Object.entries(given ?? {}).filter(([, value]) => value !== undefined)),
  );
  return { ...defaultRetryRules, ...overrides[1], ...overrides[0] };
}

export const endedUnsuccessfully = (job: JobRecord | undefined): boolean =>
  job !== undefined && isFinished(job) && job.state !== 'done';

function resolveFlow(
  draft: ModelDraft,
  { after }: NewJob,
  index: number,
): JobDependencies | undefined {
  if (after === undefined) return undefined;
  const prerequisites = [...new Set(after.ids.map(id => findJob(draft, id)))];
  if (prerequisites.includes(undefined)) throw new ModelAborted(`parentNotFound ${index}`);
  const { ifDead } = after;
  const open = prerequisites.filter(
    job => job?.state !== 'done' && !(ifDead === 'run' && endedUnsuccessfully(job)),
  );
  const numbers = (jobs: readonly (JobRecord | undefined)[]) => jobs.map(job => job?.number ?? 0);
  return { parents: numbers(prerequisites), open: numbers(open), ifDead };
}

export function buildJob(
  draft: ModelDraft,
  request: NewJob,
  number: number,
  flow: JobDependencies | undefined,
): JobRecord {
  const { name, queue, type, group, payload, delayMs, startsAtMs, ttlMs } = request;
  const { nowMs, wallMs } = draft.at;
  const { priority = 500 } = getQueueSettings(draft, queue);
  const startsLaterMs = startsAtMs > wallMs ? startsAtMs : 0;
  const isBlocked = (flow?.open.length ?? 0) > 0;
  return {
    number,
    name,
    queue,
    type,
    group,
    payload,
    flow,
    run: initialRunState,
    priority: request.priority ?? priority,
    rules: resolveRules(draft, request),
    state: isBlocked ? 'blocked' : delayMs + startsLaterMs > 0 ? 'scheduled' : 'ready',
    sortKey: number,
    addedAtMs: wallMs,
    changedAtMs: wallMs,
    dueAtMs: delayMs > 0 ? nowMs + delayMs : 0,
    startsAtMs: startsLaterMs,
    expiresAtMs: ttlMs === undefined ? 0 : nowMs + ttlMs,
    nextDependent: 0,
    notes: request.trace === undefined ? undefined : { trace: request.trace, errors: [] },
    bull: undefined,
  };
}

export function addJob(draft: ModelDraft, request: NewJob, index: number): number {
  const { queue } = request;
  const number = draft.nextToken();
  const { maxJobs = Number.POSITIVE_INFINITY } = getQueueSettings(draft, queue);
  const liveJobs = listJobs(draft).filter(job => job.queue === queue && !isFinished(job));
  draft.require(liveJobs.length < maxJobs, `queueAtLimit ${maxJobs}`);
  const flow = resolveFlow(draft, request, index);
  const job = buildJob(draft, request, number, flow);
  putJob(draft, job);
  const hasFailedPrerequisite = flow?.open.some(number =>
    endedUnsuccessfully(getJobsData(draft).jobs.get(number)),
  );
  if (hasFailedPrerequisite && flow?.ifDead === 'cancel')
    transitionJob(draft, job, { state: 'cancelled' });
  return number;
}

export function addAll(draft: ModelDraft, jobs: readonly NewJob[], firstIndex = 0) {
  const added = jobs.map((request, offset) => {
    const index = firstIndex + offset;
    const remembered = getJobsData(draft).doneJobs.find(
      ({ job, endsAtMs }) => job.name === request.name && endsAtMs > draft.at.nowMs,
    );
    const existing =
      request.name === undefined ? undefined : (findJob(draft, request.name) ?? remembered?.job);
    const differs = (['queue', 'type', 'payload'] as const).some(
      field => existing?.[field] !== request[field],
    );
    if (remembered !== undefined && existing === remembered.job && differs)
      throw new ModelAborted(
        `idConflict ${index} ${Math.ceil(remembered.endsAtMs - draft.at.nowMs)}`,
      );
    if (existing !== undefined && differs) throw new ModelAborted(`idConflict ${index}`);
    const number = existing?.number ?? addJob(draft, request, index);
    const { state = 'ready' } = existing ?? getJobsData(draft).jobs.get(number) ?? {};
    return { number, state, isDuplicate: existing !== undefined };
  });
  return { jobs: added };
}
