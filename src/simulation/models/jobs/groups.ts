import { encodeUtf8 } from '../../../common/codec/byte-string.ts';
import type { JobRecord } from '../../../machines/jobs/job.ts';
import type { Operation } from '../../../machines/runtime/registry.ts';
import type { Random } from '../../core/random.ts';
import type { GeneratorContext, MachineModel } from '../model.ts';
import { type ModelDraft, withKey } from '../model-draft.ts';
import { awaitsRetry, getJobsData, groupKey, holdsGroup, type JobsData, listJobs } from './data.ts';
import { queueNames, randomJob, randomNewJob } from './generators.ts';

/* The reference model and generators for group rules, postponing and job notes. */

function findOpenWindow(draft: ModelDraft, job: JobRecord) {
  const window = getJobsData(draft).groupWindows.get(groupKey(job));
  return window !== undefined && window.endsAtMs > draft.at.nowMs ? window : undefined;
}

/** Whether the queue's group rules let a worker claim a job of this job's group. */
export function mayGroupClaim(draft: ModelDraft, job: JobRecord): boolean {
  const { isOrdered, rate } = getJobsData(draft).groupRules.get(job.queue) ?? {};
  if (rate !== undefined && (findOpenWindow(draft, job)?.count ?? 0) >= rate.count) return false;
  const hasTurn = (other: JobRecord): boolean =>
    groupKey(other) === groupKey(job) &&
    (other.state === 'claimed' || awaitsRetry(other) || holdsGroup(draft, other));
  return !(isOrdered && listJobs(draft).some(hasTurn));
}

export function countGroupClaim(draft: ModelDraft, job: JobRecord): void {
  const { groupRules, groupWindows } = getJobsData(draft);
  const { queue, group } = job;
  const { rate } = groupRules.get(queue) ?? {};
  if (rate === undefined) return;
  const fresh = { queue, group, endsAtMs: draft.at.nowMs + rate.perMs, count: 0 };
  const open = findOpenWindow(draft, job) ?? fresh;
  const window = { ...open, count: open.count + 1 };
  draft.change<JobsData>('jobs', { groupWindows: withKey(groupWindows, groupKey(job), window) });
}

export const groupOperations = {
  'jobs.configureGroups': (draft, { queue, isOrdered, rate, removesRate }) => {
    const { groupRules } = getJobsData(draft);
    const before = groupRules.get(queue);
    const rules = {
      isOrdered: isOrdered ?? before?.isOrdered ?? false,
      rate: removesRate ? undefined : (rate ?? before?.rate),
    };
    draft.change<JobsData>('jobs', { groupRules: withKey(groupRules, queue, { queue, ...rules }) });
    return rules;
  },
} satisfies Partial<MachineModel<'jobs'>['operations']>;

export function randomGroupOperation(random: Random, context: GeneratorContext): Operation {
  const { ttlMs, value, draft } = context;
  const roll = random.next();
  if (roll < 0.25) {
    return {
      op: 'jobs.configureGroups',
      queue: random.pick(queueNames),
      isOrdered: random.pick([undefined, true, true, false] as const),
      rate: random.chance(0.4) ? { count: 1 + random.below(2), perMs: 2 * ttlMs } : undefined,
      removesRate: random.chance(0.3),
    };
  }
  if (roll < 0.5) {
    const job = { ...randomNewJob(random, context), deduplication: undefined, trace: value };
    return { op: 'jobs.addTraced', jobs: [job] };
  }
  const held = listJobs(draft).find(({ state }) => state === 'claimed');
  const claim = held
    ? { id: held.name ?? `j-${held.number}`, token: held.run.token }
    : randomJob(random, context);
  if (roll < 0.75)
    return { op: 'jobs.settle', words: [{ type: 'postpone', ...claim, delayMs: ttlMs }] };
  const details = encodeUtf8(JSON.stringify({ stack: value }));
  const failure = {
    error: encodeUtf8('broken'),
    details,
    isFinal: false,
    delayMs: random.below(2) * ttlMs,
  };
  return { op: 'jobs.settle', words: [{ type: 'failWithDetails', ...claim, ...failure }] };
}
