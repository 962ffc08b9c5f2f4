import { inFile, type Mutant, withFocus } from './mutant.ts';

const jobMutant = withFocus('jobs');

const lifecycle = 'machines/jobs/steps/step-lifecycle.ts';
const operations = 'machines/jobs/steps/step-operations.ts';
const store = 'machines/jobs/steps/step-store.ts';

/** Mutants of the steps and messages of jobs. */
export const stepMutants: readonly Mutant[] = [
  jobMutant(
    'a worker that has lost its job still reports steps',
    inFile(
      lifecycle,
      'if (!isHeldUnder(job, report.token)) {',
      'if (job.run.claim === undefined) {',
    ),
  ),
  jobMutant(
    'a stored step runs again',
    inFile(
      lifecycle,
      'hasEnded(stored) || (isRunning ? stored.token === token : !isDue(draft, stored))',
      'isRunning ? stored.token === token : stored.dueAtMs > draft.at.nowMs',
    ),
  ),
  jobMutant(
    'a late result replaces the outcome of a step',
    inFile(lifecycle, '  if (hasEnded(step)) return step;\n', ''),
  ),
  jobMutant(
    'a step that keeps ending with its worker never fails',
    inFile(lifecycle, 'isRunning && attempt > maxAttempts', 'isRunning && attempt > 1000'),
  ),
  jobMutant(
    'a release lets a step with one attempt run twice',
    inFile(lifecycle, 'maxAttempts > 1 &&', 'maxAttempts > 0 &&'),
  ),
  jobMutant(
    'a message that arrives during a suspension leaves the job asleep',
    inFile(lifecycle, 'step.dueAtMs || dueAtMs : 0', 'step.dueAtMs || dueAtMs : dueAtMs'),
  ),
  jobMutant(
    'a message does not wake its suspended job',
    inFile(
      lifecycle,
      "job.state === 'scheduled' && isSuspendedUnder",
      "job.state === 'failed' && isSuspendedUnder",
    ),
  ),
  jobMutant(
    'a message is received after the deadline',
    inFile(lifecycle, ' && !isDue(draft, step));', ');'),
  ),
  jobMutant(
    'a message is received twice',
    inFile(
      lifecycle,
      '  if (message !== undefined) draft.set(jobsSlot, withMessage(state, message, -1));\n',
      '',
    ),
  ),
  jobMutant(
    'a transaction commits a step twice',
    inFile(operations, 'step === undefined || hasEnded(step)', 'step === undefined'),
  ),
  jobMutant(
    'a manual retry repeats a step whose failure was undone',
    inFile(store, 'order > lastStart', 'order > 0'),
  ),
  jobMutant(
    'steps outlive their job',
    inFile(store, 'steps: store.steps.withoutRange(...toRange(number)),', 'steps: store.steps,'),
  ),
  jobMutant(
    'a worker that dies in a step uses an attempt of the job',
    inFile(
      'machines/jobs/timers.ts',
      'if (hasStartedStep(draft.get(jobsSlot), job))',
      "if (hasStartedStep(draft.get(jobsSlot), job) && end === 'timedOut')",
    ),
  ),
  withFocus('bullmq')(
    'steps start although their results may not fit',
    inFile('machines/jobs/quota-rules.ts', 'return 2 * usedBytes <=', 'return usedBytes <='),
  ),
];
