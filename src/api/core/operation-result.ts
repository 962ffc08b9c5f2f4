import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { Answer, Operation } from '../../machines/runtime/registry.ts';

export type AnswerTo<Op extends Operation['op']> = Extract<Answer, { readonly op: Op }>;

/** Narrows a result to the type for operation `op`. Throws `notUnderstood` on a mismatch. */
export function answerTo<Op extends Operation['op']>(
  op: Op,
  answer: Answer | undefined,
): AnswerTo<Op> {
  if (answer?.op === op) return answer as AnswerTo<Op>;
  throw new ClusterError('notUnderstood', `the server returned no result for operation ${op}`);
}
