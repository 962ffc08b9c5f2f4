import type { z } from 'zod';
import { type MessageOptions, validateValue } from '../../common/errors/validation-message.ts';
import { rowsPerStep, type Steps } from '../../common/steps.ts';
import { jobsPerAddMax } from '../../machines/jobs/add.ts';
import { RequestProblem, type RequestProblemCode } from './problem.ts';

/** The error code, hint and field naming used to report a validation failure. */
export type ValidationErrorFormat = MessageOptions & {
  readonly code: RequestProblemCode;
  readonly hint: string;
};

const bodyErrorFormat: ValidationErrorFormat = {
  code: 'wrongShape',
  describePath: path => (path === '' ? 'the body' : `"${path}"`),
  noun: 'field',
  hint: 'Correct the body. The fields are described in docs/reference/http-api.md.',
};

export const describeTooManyJobs = ({ length }: readonly unknown[]): string =>
  `which has ${length} jobs: one call adds at most ${jobsPerAddMax} jobs, so split them across several`;

/** Parses `value` with the schema. Throws a RequestProblem that names the invalid field. */
export function validateInput<Schema extends z.ZodType>(
  schema: Schema,
  value: unknown,
  format: ValidationErrorFormat = bodyErrorFormat,
): z.output<Schema> {
  const validation = validateValue(schema, value, format);
  if (validation.type === 'valid') return validation.value;
  throw new RequestProblem(format.code, validation.problem, format.hint);
}

/**
 * Like `validateInput` for a list of jobs, or for an object with such a list in `jobs`. It validates a
 * long list in parts, so the schema must have no rule that relates the jobs to each other.
 */
export function* validateWithJobs<Schema extends z.ZodType>(
  schema: Schema,
  value: unknown,
  format: ValidationErrorFormat,
): Steps<z.output<Schema>> {
  const jobs = getJobs(value);
  if (!Array.isArray(jobs) || jobs.length <= rowsPerStep)
    return validateInput(schema, value, format);
  if (jobs.length > jobsPerAddMax) {
    const location = format.describePath(jobs === value ? '' : 'jobs');
    throw new RequestProblem(
      format.code,
      `${location} is an array, ${describeTooManyJobs(jobs)}`,
      format.hint,
    );
  }
  const withJobs = (outer: unknown, part: unknown[]): unknown =>
    Array.isArray(outer) ? part : { ...(outer as object), jobs: part };
  const validJobs: unknown[] = [];
  let valid: unknown;
  for (let first = 0; first < jobs.length; first += rowsPerStep) {
    const describePath = (path: string): string =>
      format.describePath(
        path.replace(/(?<=^(?:jobs\.)?)\d+/, index => `${first + Number(index)}`),
      );
    const part = withJobs(value, jobs.slice(first, first + rowsPerStep));
    valid = validateInput(schema, part, { ...format, describePath });
    validJobs.push(...(getJobs(valid) as unknown[]));
    yield;
  }
  return withJobs(valid, validJobs) as z.output<Schema>;
}

const getJobs = (value: unknown): unknown =>
  Array.isArray(value) ? value : (value as { readonly jobs?: unknown } | null | undefined)?.jobs;

/** Like `validateInput` for each element of the body's array `field`. */
export function* validateElements<Schema extends z.ZodType>(
  schema: Schema,
  values: readonly unknown[],
  field: string,
): Steps<z.output<Schema>[]> {
  const valid: z.output<Schema>[] = [];
  for (const [index, value] of values.entries()) {
    yield;
    const describePath = (path: string): string => `"${field}.${index}${path && '.'}${path}"`;
    valid.push(yield* validateWithJobs(schema, value, { ...bodyErrorFormat, describePath }));
  }
  return valid;
}
