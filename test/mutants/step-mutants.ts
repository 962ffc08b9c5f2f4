import { inFile, type Mutant, withFocus } from './mutant.ts';

const jobMutant = withFocus('jobs');
const sdkMutant = withFocus('gateway');

const order = 'machines/jobs/steps/step-order.ts';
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
  jobMutant(
    'a race goes to the first report instead of the first event',
    inFile(
      order,
      'a.eventAtMs - b.eventAtMs || a.eventOrder - b.eventOrder',
      '0 * (a.eventAtMs - b.eventAtMs)',
    ),
  ),
  jobMutant(
    'lost claims add up although steps end between them',
    inFile('machines/jobs/lifecycle.ts', '? 1 : run.attempt;', '? run.attempt : run.attempt;'),
  ),
  jobMutant(
    'new jobs take the memory that started jobs need',
    inFile('machines/jobs/quota-rules.ts', '> 0) return { count: 0 };', '> 0) return undefined;'),
  ),
  sdkMutant(
    'a deadline overtakes an earlier unread message',
    inFile(order, 'unread.length === 0 ||', 'unread.length >= 0 ||'),
  ),
  sdkMutant(
    'jobs SDK: the duration of a call decides a race of steps',
    inFile('sdk/jobs/worker/job-attempt.ts', 'return isReplayed ?', 'return !isReplayed ?'),
  ),
  sdkMutant(
    'jobs SDK: a result overtakes a message that arrived during its step',
    inFile('sdk/jobs/steps/step-runner.ts', '    this.scheduler.pollWaits();\n', ''),
  ),
  sdkMutant(
    'jobs SDK: a receive that lost a race swallows a message',
    inFile('sdk/jobs/steps/receive-tracker.ts', 'call.repeatTurn !== turn', '!call.hasEnded'),
  ),
  sdkMutant(
    'jobs SDK: the loser of a race counts as awaited by its handler',
    inFile('sdk/jobs/steps/receive-tracker.ts', 'isResuming ? call : undefined', 'call'),
  ),
  sdkMutant(
    'jobs SDK: an early message lets a receive pass that a late one would stop',
    inFile('sdk/jobs/steps/receive-tracker.ts', 'endedCalls.length === 1', 'endedCalls.length > 0'),
  ),
  sdkMutant(
    'jobs SDK: a step repeats although its job has one attempt',
    inFile('sdk/jobs/steps/handler-steps.ts', 'this.#link.job.max_attempts', '3'),
  ),
  sdkMutant(
    'jobs SDK: work is done although its last transaction had no effect',
    inFile(
      'sdk/jobs/worker/transactional-completion.ts',
      'this.#lastCalls.set(getStep?.(), call);',
      'getStep?.();',
    ),
  ),
  withFocus('bullmq')(
    'steps start although their results may not fit',
    inFile('machines/jobs/quota-rules.ts', 'return 2 * usedBytes <=', 'return usedBytes <='),
  ),
];
