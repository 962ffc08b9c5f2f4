import { featureLevels } from '../../../common/feature-levels.ts';
import { defaultRetryRules, type JobRecord } from '../../../machines/jobs/job.ts';
import type { QueueConfig, QueueSettings } from '../../../machines/jobs/settings.ts';
import type { Operation } from '../../../machines/runtime/registry.ts';
import { listLinks } from '../bullmq/data.ts';
import type { MachineModel } from '../model.ts';
import { ModelAborted, type ModelDraft, withKey } from '../model-draft.ts';
import { addAll, endedUnsuccessfully } from './add.ts';
import { awaitsClaim } from './bull.ts';
import { claimJobs, getClaimEndMs, stallJob } from './claim.ts';
import {
  applyRetention,
  dropJob,
  endAttempt,
  failJob,
  findJob,
  getJobsData,
  isFinished,
  isNeededForRetry,
  isWaiting,
  type JobsData,
  lacksPrerequisite,
  listDependents,
  listJobs,
  putJob,
  reopenFlow,
  sortInQueueOrder,
  transitionJob,
  undoAttempt,
} from './data.ts';
import { dropEndedWindows, extensionOperations } from './extensions.ts';
import { randomJob, randomOperation } from './generators.ts';
import { groupOperations } from './groups.ts';
import { jobsQueries } from './reads.ts';
import { endWait, listSteps, retryFromStep, stepOperations } from './steps.ts';

type OperationOf<Op extends Operation['op']> = Extract<Operation, { readonly op: Op }>;
type SettleRequest = OperationOf<'jobs.settle'>['words'][number];
type JobAction = OperationOf<'jobs.steer'>['action'];

function applySettle(draft: ModelDraft, job: JobRecord, request: SettleRequest): void {
  const { claim } = job.run;
  if (claim === undefined) return;
  if (request.type === 'fail' || request.type === 'failWithDetails')
    failJob(draft, job, 'failed', request);
  else if (request.type === 'postpone') {
    const run = undoAttempt(job);
    transitionJob(draft, job, {
      state: 'scheduled',
      dueAtMs: draft.at.nowMs + request.delayMs,
      run,
    });
  } else if (request.type === 'complete') {
    transitionJob(draft, job, {
      state: 'done',
      run: { ...endAttempt(draft, job, 'done'), result: request.result },
    });
  } else if (request.type === 'release') {
    const run = undoAttempt(job);
    transitionJob(draft, job, { state: 'ready', sortKey: claim.place, run });
  } else {
    const renewed = { ...claim, leaseEndsAtMs: draft.at.nowMs + claim.leaseMs };
    const run = { ...job.run, progress: request.progress ?? job.run.progress, claim: renewed };
    putJob(draft, { ...job, dueAtMs: getClaimEndMs(job, renewed), run }, request.progress);
  }
}

/**
 * Returns the response to a worker that reports on a job it no longer holds. The report is accepted
 * only if it is a retry of the request that ended the attempt.
 */
function settleEndedClaim(
  job: JobRecord,
  request: SettleRequest,
): 'accepted' | 'cancelled' | 'stale' {
  const lastAttempt = job.run.attempts.at(-1);
  const isLastAttempt = lastAttempt?.token === request.token;
  if (isLastAttempt && lastAttempt.end === 'cancelled') return 'cancelled';
  const isRetryByType = {
    complete:
      isLastAttempt &&
      lastAttempt.end === 'done' &&
      (request as { result?: string }).result === job.run.result,
    fail:
      isLastAttempt &&
      lastAttempt.end === 'failed' &&
      (request as { error?: string }).error === lastAttempt.error,
    release: !isLastAttempt,
    heartbeat: false,
  };
  const type = request.type === 'postpone' ? 'release' : request.type;
  return isRetryByType[type === 'failWithDetails' ? 'fail' : type] ? 'accepted' : 'stale';
}

function settleJob(draft: ModelDraft, request: SettleRequest) {
  const job = findJob(draft, request.id);
  if (job === undefined) return { type: 'notFound', state: undefined } as const;
  const { token, claim } = job.run;
  if (request.token === 0 || token !== request.token)
    return { type: 'stale', state: job.state } as const;
  if (claim === undefined) return { type: settleEndedClaim(job, request), state: job.state };
  applySettle(draft, job, request);
  return { type: 'accepted', state: findJob(draft, request.id)?.state } as const;
}

const awaitsBullChildren = (draft: ModelDraft, { number, bull }: JobRecord): boolean =>
  bull?.deferredFailure === undefined && listLinks(draft, number, 'unprocessed').length > 0;

const jobActions: Readonly<Record<JobAction, (draft: ModelDraft, job: JobRecord) => boolean>> = {
  cancel: (draft, job) => {
    if (isFinished(job)) return false;
    transitionJob(draft, job, { state: 'cancelled', run: endAttempt(draft, job, 'cancelled') });
    return true;
  },
  retry: (draft, job) => {
    if (!isFinished(job) || job.state === 'done' || lacksPrerequisite(draft, job)) return false;
    const flow = reopenFlow(draft, job);
    const state = flow?.open.length || awaitsBullChildren(draft, job) ? 'blocked' : 'ready';
    transitionJob(draft, job, { state, expiresAtMs: 0, run: { ...job.run, attempt: 0 }, flow });
    return true;
  },
  promote: (draft, job) => {
    if (job.state !== 'scheduled' && job.state !== 'failed') return false;
    transitionJob(draft, job, { state: 'ready' });
    return true;
  },
  remove: (draft, job) => {
    if (!isFinished(job) || listDependents(draft, job).length > 0) return false;
    dropJob(draft, job);
    return true;
  },
};

function runJobAction(draft: ModelDraft, action: JobAction, id: string) {
  const job = findJob(draft, id);
  if (job === undefined) return { type: 'notFound', state: undefined } as const;
  const type = jobActions[action](draft, job) ? 'done' : 'unfit';
  return { type, state: findJob(draft, id)?.state } as const;
}

const getDeadline = (job: JobRecord): number =>
  Math.min(...[job.dueAtMs, isWaiting(job) ? job.expiresAtMs : 0].filter(atMs => atMs > 0));

/**
 * Returns the next job whose timer is due. Deadlines take precedence over scheduled start times.
 */
function findNextDueJob(draft: ModelDraft): JobRecord | undefined {
  const { nowMs, wallMs } = draft.at;
  const [overdueJob] = listJobs(draft)
    .filter(job => getDeadline(job) <= nowMs)
    .sort((a, b) => getDeadline(a) - getDeadline(b) || a.number - b.number);
  const [startingJob] = listJobs(draft)
    .filter(job => job.startsAtMs > 0 && job.startsAtMs <= wallMs && !awaitsClaim(job))
    .sort((a, b) => a.startsAtMs - b.startsAtMs || a.number - b.number);
  return overdueJob ?? startingJob;
}

/** Updates the blocked dependents of a finished job, in order of job number. */
function notifyDependents(draft: ModelDraft, ended: JobRecord): void {
  putJob(draft, { ...ended, nextDependent: 0 });
  for (const dependent of listDependents(draft, ended)) {
    const { flow } = dependent;
    if (dependent.state !== 'blocked' || !flow?.open.includes(ended.number)) continue;
    const open = flow.open.filter(number => number !== ended.number);
    const updatedFlow = { ...flow, open };
    if (endedUnsuccessfully(ended) && flow.ifDead !== 'run') {
      if (flow.ifDead === 'cancel') transitionJob(draft, dependent, { state: 'cancelled' });
    } else if (open.length === 0 && !awaitsBullChildren(draft, dependent))
      transitionJob(draft, dependent, { state: 'ready', flow: updatedFlow });
    else putJob(draft, { ...dependent, flow: updatedFlow });
  }
}

function runDueTimers(draft: ModelDraft): void {
  dropEndedWindows(draft);
  notifyAllDependents(draft);
  for (let job = findNextDueJob(draft); job !== undefined; job = findNextDueJob(draft)) {
    fireTimer(draft, job);
    notifyAllDependents(draft);
  }
}

function fireTimer(draft: ModelDraft, job: JobRecord): void {
  const { nowMs } = draft.at;
  const { timesOutAtMs = Number.POSITIVE_INFINITY } = job.run.claim ?? {};
  const isExpired = job.expiresAtMs > 0 && job.expiresAtMs <= nowMs;
  if (isFinished(job)) applyRetention(draft, job);
  else if (isWaiting(job)) transitionJob(draft, job, { state: isExpired ? 'expired' : 'ready' });
  else if (listSteps(draft, job).some(({ token }) => token === job.run.token)) {
    const ended = endAttempt(draft, job, timesOutAtMs <= nowMs ? 'timedOut' : 'leaseExpired');
    const run = { ...ended, attempt: ended.attempt - 1 };
    transitionJob(draft, job, { state: 'ready', sortKey: job.run.claim?.place ?? 0, run });
  } else if (timesOutAtMs <= nowMs) failJob(draft, job, 'timedOut');
  else if (job.bull?.lock !== undefined) stallJob(draft, job, job.bull.lock.stallsMax);
  else if (job.bull?.spec.isAdopted === false) stallJob(draft, job, 1);
  else failJob(draft, job, 'leaseExpired');
}

function notifyAllDependents(draft: ModelDraft): void {
  const findNextEnded = (): JobRecord | undefined => {
    const pending = listJobs(draft).filter(({ nextDependent }) => nextDependent > 0);
    return pending.sort((a, b) => a.number - b.number)[0];
  };
  for (let ended = findNextEnded(); ended !== undefined; ended = findNextEnded())
    notifyDependents(draft, ended);
}

/** A model's queues fit in one page. */
function steerMany(
  draft: ModelDraft,
  {
    action,
    queue,
    state,
    olderThanMs,
  }: Omit<Extract<Operation, { readonly op: 'jobs.steerMany' }>, 'op'>,
) {
  const matchingJobs = sortInQueueOrder(
    listJobs(draft).filter(job => job.queue === queue && job.state === state),
  );
  const oldJobs = matchingJobs.filter(
    job =>
      draft.at.wallMs - job.changedAtMs >= olderThanMs &&
      !(state === 'done' && isNeededForRetry(draft, job)),
  );
  return {
    count: oldJobs.filter(job => jobActions[action](draft, job)).length,
    next: undefined,
  };
}

/** The reference model of the jobs state machine. */
export const jobsModel: MachineModel<'jobs'> = {
  name: 'jobs',
  create: (): JobsData => ({
    jobs: new Map(),
    bytesMax: 512 * 1024 * 1024,
    queues: new Map(),
    lastServed: new Map(),
    keys: [],
    doneJobs: [],
    groupHolders: new Map(),
    groupRules: new Map(),
    groupWindows: new Map(),
    logs: new Map(),
    firstLines: new Map(),
    steps: [],
    messages: [],
    stepEvents: new Map(),
    suspensions: new Map(),
    changes: [],
  }),
  operations: {
    ...extensionOperations,
    ...groupOperations,
    ...stepOperations,
    'jobs.change': (draft, { action, id }) => {
      const job = findJob(draft, id);
      if (job === undefined) throw new ModelAborted(`jobNotFound ${id}`);
      const isRepeated = action === 'cancel' && job.state === 'cancelled';
      draft.require(
        isRepeated || jobActions[action](draft, job),
        `wrongJobState ${job.state} ${action}`,
      );
      return {};
    },
    'jobs.steerStep': (draft, { action, id, name }) => {
      const job = findJob(draft, id);
      if (job === undefined) throw new ModelAborted(`jobNotFound ${id}`);
      const isRefused =
        action === 'retry' && endedUnsuccessfully(job) && lacksPrerequisite(draft, job);
      draft.require(!isRefused, 'prerequisiteRemoved');
      if (action === 'promote') endWait(draft, job, name);
      else retryFromStep(draft, job, name, () => jobActions.retry(draft, job));
      return { state: (findJob(draft, id) ?? job).state };
    },
    'jobs.add': (draft, { jobs }) => addAll(draft, jobs),
    'jobs.claim': (draft, { takers: claimRequests }) => ({
      tokens: claimRequests.flatMap(item => claimJobs(draft, item)),
    }),
    'jobs.settle': (draft, { words: settleRequests }) => ({
      outcomes: settleRequests.map(item => settleJob(draft, item)),
    }),
    'jobs.steer': (draft, { action, ids }) => ({
      outcomes: ids.map(id => runJobAction(draft, action, id)),
    }),
    'jobs.steerMany': steerMany,
    'jobs.steerEarlier': steerMany,
    'jobs.guard': (draft, { id, token }) => {
      requireHeldJob(draft, id, token);
      return {};
    },
    'jobs.finish': (draft, { id, token, result }) => {
      const job = requireHeldJob(draft, id, token);
      transitionJob(draft, job, {
        state: 'done',
        run: { ...endAttempt(draft, job, 'done'), result },
      });
      return {};
    },
    'jobs.configure': (draft, { queue, settings: request, unset }) => {
      const { queues } = getJobsData(draft);
      const queueConfig = queues.get(queue);
      const settings = Object.fromEntries(
        Object.entries(request).map(([name, value]) => [
          name,
          value ?? queueConfig?.settings[name as keyof QueueSettings],
        ]),
      ) as Record<string, unknown>;
      const { rules: before } = queueConfig?.settings ?? {};
      if (draft.at.level >= featureLevels.mergedSettings && request.rules && before) {
        const given = Object.entries(request.rules).filter(([, value]) => value !== undefined);
        settings['rules'] = { ...before, ...Object.fromEntries(given) };
      }
      for (const name of unset) settings[name] = undefined;
      const isDefault = Object.values(settings).every(value => value === undefined);
      const item = {
        queue,
        settings,
        rules: defaultRetryRules,
        window: queueConfig?.window,
      } as QueueConfig;
      draft.change<JobsData>('jobs', {
        queues: withKey(queues, queue, isDefault ? undefined : item),
      });
      return { settings: settings as QueueSettings };
    },
    'jobs.limit': (draft, { bytesMax }) => {
      draft.change<JobsData>('jobs', { bytesMax });
      return {};
    },
  },
  conditions: {
    'jobs.holds': (draft, { id, token }) => {
      const { run } = findJob(draft, id) ?? {};
      return run?.claim !== undefined && run.token === token;
    },
  },
  queries: jobsQueries,
  due: runDueTimers,
  leaseEnded: () => undefined,
  passed: () => undefined,
  operation: randomOperation,
  condition: (random, context) => ({ on: 'jobs.holds', ...randomJob(random, context) }),
  question: (random, context) =>
    random.chance(0.2)
      ? { name: 'jobs.workers', query: {} }
      : { name: 'jobs.get', query: { id: randomJob(random, context).id } },
};

function requireHeldJob(draft: ModelDraft, id: string, token: number): JobRecord {
  const job = findJob(draft, id);
  if (job?.run.claim === undefined || job.run.token !== token) throw new ModelAborted('jobNotHeld');
  return job;
}
