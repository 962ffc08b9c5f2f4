import { answerTo } from '../api/core/operation-result.ts';
import { only } from '../machines/transaction.ts';
import { abortProblem } from './abort-problem.ts';
import type { GatewayContext } from './context.ts';
import type { Exchange } from './exchange.ts';
import { addedJobs } from './job-body.ts';
import type { PostedJobs } from './posted-jobs.ts';
import type { RequestProblem } from './problem.ts';
import type { Sending } from './route.ts';
import { send } from './transact.ts';

/** Adds all of the jobs or none, and tells what has become of each. */
export async function addJobs(
  ctx: Exchange,
  context: GatewayContext,
  { jobs, isOne }: PostedJobs,
  sending: Sending,
) {
  const transaction = only({ op: 'jobs.add', jobs } as const);
  const { result, leader, term, index } = await send(ctx, context, transaction, sending);
  if (result.type === 'aborted') throw notAdded(result.reason, isOne);
  const added = addedJobs(jobs, answerTo('jobs.add', result.answers[0]));
  return { added, index, term, leader };
}

/** Who has sent one job knows which it is. */
const notAdded = (reason: string, isOne: boolean): RequestProblem =>
  abortProblem(isOne ? reason.replace(/^(idConflict|parentNotFound) .*/, '$1') : reason);
