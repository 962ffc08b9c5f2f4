import { abortProblem } from '../../api/abort-problem.ts';
import { type AnswerTo, answerTo } from '../../api/core/operation-result.ts';
import type { TransactAnswer } from '../../client/write/transact-response.ts';
import type { Answer, Operation } from '../../machines/runtime/registry.ts';
import { only, type Transaction } from '../../machines/runtime/transaction.ts';
import type { GatewayContext } from './context.ts';
import type { Exchange } from './exchange.ts';
import type { Sending } from './route.ts';

/** The result of a transaction that was applied without aborting. */
export type Done = {
  readonly succeeded: boolean;
  readonly answers: readonly Answer[];
  readonly leader: string;
  readonly term: number;
  readonly index: number;
};

/** Runs a transaction through the replicated log. Throws a RequestProblem if it aborts. */
export async function transact(
  ctx: Exchange,
  context: GatewayContext,
  transaction: Transaction,
  sending: Sending,
): Promise<Done> {
  const { result, leader, term, index } = await send(ctx, context, transaction, sending);
  if (result.type === 'aborted') throw abortProblem(result.reason);
  const { succeeded, answers } = result;
  return { succeeded, answers, leader, term, index };
}

/** Like `transact`, but returns an aborted result so that the caller can build its own error. */
export async function send(
  ctx: Exchange,
  { client }: GatewayContext,
  transaction: Transaction,
  { deadlineMs, idempotency }: Sending,
): Promise<TransactAnswer> {
  const answer = await client.transact(transaction, { timeoutMs: deadlineMs, idempotency });
  describeWrite(ctx, answer);
  return answer;
}

/** Sets the log position and idempotency headers. Clients pass the index as a read's `minIndex`. */
function describeWrite(ctx: Exchange, { term, index, isReplay, windowMs }: TransactAnswer): void {
  ctx.set('X-Raft-Term', String(term));
  ctx.set('X-Raft-Index', String(index));
  if (isReplay) ctx.set('Idempotent-Replayed', 'true');
  if (windowMs === undefined) return;
  ctx.set('Idempotency-Window-Seconds', String(Math.floor(windowMs / 1000)));
}

/** Runs a single operation as a transaction and returns its result. */
export async function operate<Op extends Operation['op']>(
  ctx: Exchange,
  context: GatewayContext,
  operation: Operation & { readonly op: Op },
  sending: Sending,
): Promise<Done & { readonly answer: AnswerTo<Op> }> {
  const transaction = only(operation);
  const done = await transact(ctx, context, transaction, sending);
  return { answer: answerTo(operation.op, done.answers[0]), ...done };
}

/** Returns the key-value revision after a transaction, or undefined if no keys were involved. */
export function revisionOf(answers: readonly Answer[]): number | undefined {
  const revisions = answers.filter(answer => 'revision' in answer).map(({ revision }) => revision);
  return revisions.length === 0 ? undefined : Math.max(...revisions);
}
