import { encodeUtf8 } from '../../common/codec/byte-string.ts';
import type { MaybeSteps, Steps } from '../../common/steps.ts';
import type { NewBullJob } from '../../machines/bullmq/records.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import { type Violation, validateJson } from './fields.ts';
import { validateName } from './jobs.ts';

/** The other interfaces show a job's data, result and progress as JSON, and use its queue in URLs. */
export function validateBullOperation(operation: Operation): MaybeSteps<Violation> {
  switch (operation.op) {
    case 'bullmq.add':
    case 'bullmq.stage':
      return validateJobs(operation.jobs);
    case 'bullmq.advance':
      return validateJob(operation.job);
    case 'bullmq.schedule':
      return (
        validateName('queue', operation.queue) ??
        validateText('templateOptions', operation.templateOptions) ??
        validateJob(operation.job)
      );
    case 'bullmq.configure':
      return validateName('queue', operation.queue);
    case 'bullmq.move': {
      const { to, failure } = operation;
      return (
        validateText('result', to.type === 'completed' ? to.result : undefined) ??
        validateText('details', failure?.details)
      );
    }
    case 'bullmq.update': {
      const { change } = operation;
      if (change.type === 'data') return validateText('data', change.data);
      return change.type === 'progress' ? validateText('progress', change.progress) : undefined;
    }
    default:
      return undefined;
  }
}

function* validateJobs(jobs: readonly NewBullJob[]): Steps<Violation> {
  for (const [index, job] of jobs.entries()) {
    if (index > 0) yield;
    const violation = validateJob(job);
    if (violation !== undefined) return violation;
  }
  return undefined;
}

const validateJob = ({ queue, data, options }: NewBullJob): Violation =>
  validateName('queue', queue) ?? validateText('data', data) ?? validateText('options', options);

const validateText = (field: string, json: string | undefined): Violation =>
  json === undefined ? undefined : validateJson(field, encodeUtf8(json));
