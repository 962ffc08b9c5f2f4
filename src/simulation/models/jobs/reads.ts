import type { JobRecord } from '../../../machines/jobs/job.ts';
import { listLinks } from '../bullmq/data.ts';
import type { MachineModel } from '../model.ts';
import type { ModelDraft } from '../model-draft.ts';
import { findJob, getJobsData, listJobs, readLog } from './data.ts';

function toJobDetails(draft: ModelDraft, job: JobRecord) {
  const {
    sortKey: _place,
    dueAtMs,
    startsAtMs,
    expiresAtMs: _expiresAtMs,
    flow,
    nextDependent: _nextDependent,
    notes: _notes,
    bull,
    ...rest
  } = job;
  const prerequisites = flow?.parents ?? [];
  const { attempt, claim } = job.run;
  return {
    ...rest,
    priority: bull?.priority || job.priority,
    attempt,
    maxAttempts: job.rules.maxAttempts,
    dueInMs: dueAtMs === 0 ? undefined : dueAtMs,
    startsAtMs: startsAtMs === 0 ? undefined : startsAtMs,
    worker: claim?.worker,
    payloadBytes: job.payload.length,
    after: prerequisites.map(number => {
      const other = getJobsData(draft).jobs.get(number);
      return { id: other?.name ?? `j-${number}`, state: other?.state };
    }),
  };
}

const listBullChildren = (draft: ModelDraft, { number }: JobRecord) =>
  listLinks(draft, number).map(({ queue, id, status }) => {
    const child = listJobs(draft).find(job => job.queue === queue && job.bull?.spec.id === id);
    return {
      id: child === undefined ? `${queue}:${id}` : (child.name ?? `j-${child.number}`),
      state: status === 'processed' ? 'done' : (child?.state ?? 'dead'),
    };
  });

export const jobsQueries: MachineModel<'jobs'>['queries'] = {
  'jobs.workers': draft => {
    const jobCountByWorker: Record<string, number> = {};
    for (const { run } of listJobs(draft)) {
      const { worker } = run.claim ?? {};
      if (worker !== undefined) jobCountByWorker[worker] = (jobCountByWorker[worker] ?? 0) + 1;
    }
    const workers = Object.entries(jobCountByWorker).sort(([a], [b]) => (a < b ? -1 : 1));
    return { workers: workers.map(([worker, jobs]) => ({ worker, jobs })) };
  },
  'jobs.get': (draft, { id }: { readonly id: string }) => {
    const job = findJob(draft, id);
    if (job === undefined) return { found: undefined };
    const details = toJobDetails(draft, job);
    return { found: { ...details, after: [...details.after, ...listBullChildren(draft, job)] } };
  },
  'jobs.logs': (draft, { id }: { readonly id: string }) => {
    const job = findJob(draft, id);
    return { found: job && readLog(draft, job.number) };
  },
  'jobs.claimed': (draft, { claim }: { readonly claim: string }) => ({
    jobs: listJobs(draft)
      .filter(({ run }) => run.claim?.id === claim)
      .sort((a, b) => a.run.token - b.run.token)
      .map(job => toJobDetails(draft, job)),
  }),
};
