import { inFile, type Mutant, withFocus } from './mutant.ts';

const jobMutant = withFocus('jobs');

const admin = 'machines/jobs/operations/admin-operations.ts';
const bounded = 'machines/jobs/operations/bounded-operations.ts';
const deletion = 'machines/jobs/operations/delete-operations.ts';
const lifecycle = 'machines/jobs/lifecycle.ts';
const retention = 'machines/jobs/retention.ts';

/** Mutants of retention, remembered IDs, held groups and bulk actions. */
export const keptJobMutants: readonly Mutant[] = [
  jobMutant(
    'kept jobs: the default limits delete dead jobs',
    inFile(
      retention,
      "state === 'done' || draft.level < featureLevels.keptJobs",
      'state.length > 0',
    ),
  ),
  jobMutant(
    'kept jobs: a timer of the previous level deletes a dead job',
    inFile(retention, 'if (isKept) replaceJob', 'if (isKept && job.number < 0) replaceJob'),
  ),
  jobMutant(
    'kept jobs: retention deletes the prerequisite of a dead job',
    inFile(retention, 'table.isNeededForRetry(job.number)', 'table.size < 0'),
  ),
  jobMutant(
    'kept jobs: cleaning deletes the prerequisite of a dead job',
    inFile(admin, 'table.isNeededForRetry(job.number)', 'table.size < 0'),
  ),
  jobMutant(
    'kept jobs: a job is retried without its prerequisite',
    inFile(
      lifecycle,
      'table.get(number) === undefined) ?? false',
      'table.size < -number) ?? false',
    ),
  ),
  jobMutant(
    'kept jobs: the ID of a done job is forgotten with the job',
    inFile(retention, 'rememberDoneId(draft, job);', 'void rememberDoneId;'),
  ),
  jobMutant(
    'kept jobs: a young ID is dropped to make room',
    inFile('machines/jobs/done-ids.ts', '< retentionMinMs) return;', '< -retentionMinMs) return;'),
  ),
  jobMutant(
    'kept jobs: a dead job does not hold its ordered group',
    inFile('machines/jobs/job.ts', 'sortKey < run.token;', 'sortKey < -run.token;'),
  ),
  jobMutant(
    'kept jobs: a retried job goes to the back of its ordered group',
    inFile(lifecycle, 'holdsGroup(job) ||', '(holdsGroup(job) && job.number < 0) ||'),
  ),
  jobMutant(
    'kept jobs: a bulk retry reaches jobs that have died since it began',
    inFile(bounded, '!isLater(run.token, startToken)', 'run.token >= 0'),
  ),
  jobMutant(
    'kept jobs: a bulk action reaches jobs that were added since it began',
    inFile(bounded, '!isLater(sortKey, startToken)', 'sortKey >= 0'),
  ),
  jobMutant(
    'kept jobs: cleaning deletes a job that has started',
    inFile(deletion, 'isHalfDone(draft, job) ||', '(isHalfDone(draft, job) && job.number < 0) ||'),
  ),
];
