import type { z } from 'zod';
import { type MessageOptions, validateValue } from '../../common/errors/validation-message.ts';
import { mapInSteps, type Steps } from '../../common/steps.ts';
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

/** Like `validateInput` for each element of the body's array `field`, one per step. */
export const validateElements = <Schema extends z.ZodType>(
  schema: Schema,
  values: readonly unknown[],
  field: string,
): Steps<z.output<Schema>[]> =>
  mapInSteps(values, (value, index) => {
    const describePath = (path: string): string => `"${field}.${index}${path && '.'}${path}"`;
    return validateInput(schema, value, { ...bodyErrorFormat, describePath });
  });
