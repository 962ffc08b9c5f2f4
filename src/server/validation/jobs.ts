import { cronCalendar, isTimezone } from '../../common/platform/calendar.ts';
import type { Steps } from '../../common/steps.ts';
import type { NewJob } from '../../machines/jobs/add.ts';
import {
  customIdMaxBytes,
  nameMaxBytes,
  parseJobNumber,
  type RuleOverrides,
} from '../../machines/jobs/job.ts';
import type { ClaimRequest } from '../../machines/jobs/operations/worker-operations.ts';
import { unsetCount } from '../../machines/jobs/settings.ts';
import { stepNameMaxBytes } from '../../machines/jobs/steps/step.ts';
import type { StepReport } from '../../machines/jobs/steps/step-reports.ts';
import {
  dateMaxMs,
  findNameProblem,
  findStringProblem,
  isReservedId,
  retainedJobsMax,
  scheduleIntervalMinMs,
} from '../../machines/runtime/input-rules.ts';
import type { Recurrence } from '../../machines/schedules/schedule.ts';
import {
  invalidValue,
  type OperationInput,
  type Validators,
  type Violation,
  validateEach,
  validateEachInSteps,
  validateJson,
} from './fields.ts';

const validateNewJobs = ({ jobs }: { readonly jobs: readonly NewJob[] }): Steps<Violation> =>
  validateEachInSteps('jobs', jobs, validateNewJob);

export const jobValidators: Validators = {
  'jobs.add': validateNewJobs,
  'jobs.addDeduplicated': validateNewJobs,
  'jobs.addTraced': validateNewJobs,
  'jobs.claim': ({ takers }) => validateEach('takers', takers, validateClaim),
  'jobs.settle': ({ words }) => validateEachInSteps('words', words, validateSettlement),
  'jobs.finish': ({ result }) => validateJson('result', result),
  'jobs.reportSteps': ({ reports }) => validateEachInSteps('reports', reports, validateStepReport),
  'jobs.finishStep': ({ value }) => validateJson('value', value),
  'jobs.send': ({ name, data }) => validateStepName(name) ?? validateJson('data', data),
  'jobs.configure': validateQueueSettings,
  'jobs.configureGroups': ({ queue }) => validateName('queue', queue),
  'schedules.put': schedule =>
    validateName('id', schedule.id) ??
    validateJobTemplate(schedule) ??
    validateTiming(schedule.timing),
};

function validateNewJob(job: NewJob): Violation {
  if (job.startsAtMs > dateMaxMs) {
    return invalidValue('startsAtMs', job.startsAtMs, `expected at most ${dateMaxMs} (year 9999)`);
  }
  return validateJobId(job.name) ?? validateJobTemplate(job);
}

function validateClaim({ worker }: ClaimRequest): Violation {
  const ruleMessage = findStringProblem(worker, 2 * nameMaxBytes);
  return ruleMessage && invalidValue('worker', worker, ruleMessage);
}

function validateSettlement(request: OperationInput<'jobs.settle'>['words'][number]): Violation {
  if (request.type === 'complete') return validateJson('result', request.result);
  if (request.type === 'failWithDetails') return validateJson('details', request.details);
  return request.type === 'heartbeat' ? validateJson('progress', request.progress) : undefined;
}

function validateStepName(name: string): Violation {
  const ruleMessage = findStringProblem(name, stepNameMaxBytes);
  return ruleMessage && invalidValue('name', name, ruleMessage);
}

function validateStepReport(report: StepReport): Violation {
  if (report.type === 'suspend') return undefined;
  return 'value' in report ? validateJson('value', report.value) : validateStepName(report.name);
}

function validateQueueSettings({ queue, settings }: OperationInput<'jobs.configure'>): Violation {
  // Clearing settings must also work for a queue that was stored under an invalid name.
  if (Object.values(settings).every(value => value === undefined)) return undefined;
  for (const [state, count] of Object.entries(settings.keep ?? {})) {
    if (count > retainedJobsMax && count !== unsetCount) {
      return invalidValue(`settings.keep.${state}`, count, `expected at most ${retainedJobsMax}`);
    }
  }
  return validateName('queue', queue) ?? validateRetryRules('settings.rules', settings.rules);
}

function validateTiming(timing: Recurrence): Violation {
  if (timing.type === 'every') {
    if (timing.everyMs >= scheduleIntervalMinMs) return undefined;
    return invalidValue(
      'timing.everyMs',
      timing.everyMs,
      `expected at least ${scheduleIntervalMinMs}`,
    );
  }
  const { pattern, timezone } = timing;
  if (!isTimezone(timezone)) {
    return invalidValue('timing.timezone', timezone, 'expected a time zone such as "Europe/Rome"');
  }
  if (cronCalendar.next(pattern, timezone, Date.now()) !== undefined) return undefined;
  return invalidValue('timing.pattern', pattern, 'expected a cron pattern with a future run');
}

/** The fields that jobs and schedules share. */
function validateJobTemplate(job: NewJob | OperationInput<'schedules.put'>): Violation {
  return (
    validateName('queue', job.queue) ??
    validateName('type', job.type) ??
    validateGroup(job.group) ??
    validateRetryRules('rules', job.rules) ??
    validateJson('payload', job.payload)
  );
}

function validateGroup(group: string): Violation {
  const ruleMessage = group === '' ? undefined : findStringProblem(group, nameMaxBytes);
  return ruleMessage && invalidValue('group', group, ruleMessage);
}

function validateJobId(id: string | undefined): Violation {
  // Let IDs that look generated, such as "j-17", pass here. The state machine aborts them with
  // `reservedId`, and callers rely on that result.
  if (id === undefined || parseJobNumber(id) !== undefined) return undefined;
  if (isReservedId(id)) return invalidValue('name', id, 'which is reserved');
  return validateName('name', id, customIdMaxBytes);
}

export function validateName(field: string, name: string, maxBytes = nameMaxBytes): Violation {
  const ruleMessage = findNameProblem(name, maxBytes);
  return ruleMessage && invalidValue(field, name, ruleMessage);
}

function validateRetryRules(field: string, rules: RuleOverrides | undefined): Violation {
  const backoff = rules?.backoff;
  if (backoff === undefined || backoff.maxMs >= backoff.ms) return undefined;
  return invalidValue(`${field}.backoff.maxMs`, backoff.maxMs, `expected at least ${backoff.ms}`);
}
