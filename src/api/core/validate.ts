import type { z } from 'zod';
import { checkedBy, type ValueWording } from '../../common/errors/validation-message.ts';
import { RequestProblem, type RequestProblemCode } from './problem.ts';

/** The error code, hint and field naming used to report a validation failure. */
export type Wording = ValueWording & {
  readonly code: RequestProblemCode;
  readonly hint: string;
};

const bodyWording: Wording = {
  code: 'wrongShape',
  placeOf: path => (path === '' ? 'the body' : `"${path}"`),
  noun: 'field',
  hint: 'Correct the body. The fields are described in docs/reference/http-api.md.',
};

/** Parses `value` with the schema. Throws a RequestProblem that names the invalid field. */
export function shapedBy<Shape extends z.ZodType>(
  shape: Shape,
  value: unknown,
  wording: Wording = bodyWording,
): z.output<Shape> {
  const checked = checkedBy(shape, value, wording);
  if (checked.type === 'right') return checked.value;
  throw new RequestProblem(wording.code, checked.problem, wording.hint);
}
