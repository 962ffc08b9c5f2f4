import type { z } from 'zod';
import { checkedBy, type ValueWording } from '../../common/errors/validation-message.ts';
import { RequestProblem, type RequestProblemCode } from './problem.ts';

/** How a wrong value is called, and what is said about correcting it. */
export type Wording = ValueWording & {
  readonly code: RequestProblemCode;
  readonly hint: string;
};

const bodyWording: Wording = {
  code: 'wrongShape',
  placeOf: path => (path === '' ? 'the body' : `"${path}"`),
  noun: 'field',
  hint: 'Correct the body; docs/http.md shows every field.',
};

/** The value, if it has the shape; else a problem: what is wrong, where, and what to do. */
export function shapedBy<Shape extends z.ZodType>(
  shape: Shape,
  value: unknown,
  wording: Wording = bodyWording,
): z.output<Shape> {
  const checked = checkedBy(shape, value, wording);
  if (checked.type === 'right') return checked.value;
  throw new RequestProblem(wording.code, checked.problem, wording.hint);
}
