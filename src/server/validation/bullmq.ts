import { encodeUtf8 } from '../../common/codec/byte-string.ts';
import type { Steps } from '../../common/steps.ts';
import type { NewBullJob } from '../../machines/bullmq/records.ts';
import { type Validators, type Violation, validateJson } from './fields.ts';
import { validateName } from './jobs.ts';

/** The other interfaces show a job's data, result and progress as JSON, and use its queue in URLs. */
export const bullmqValidators: Validators = {
  'bullmq.add': ({ jobs }) => validateJobs(jobs),
  'bullmq.stage': ({ jobs }) => validateJobs(jobs),
  'bullmq.advance': ({ job }) => validateJob(job),
  'bullmq.schedule': ({ queue, templateOptions, job }) =>
    validateName('queue', queue) ??
    validateText('templateOptions', templateOptions) ??
    validateJob(job),
  'bullmq.configure': ({ queue }) => validateName('queue', queue),
  'bullmq.move': ({ to, failure }) =>
    validateText('result', to.type === 'completed' ? to.result : undefined) ??
    validateText('details', failure?.details),
  'bullmq.update': ({ change }) => {
    if (change.type === 'data') return validateText('data', change.data);
    return change.type === 'progress' ? validateText('progress', change.progress) : undefined;
  },
};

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
