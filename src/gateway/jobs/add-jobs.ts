import { abortProblem } from '../../api/abort-problem.ts';
import { answerTo } from '../../api/core/operation-result.ts';
import type { RequestProblem } from '../../api/core/problem.ts';
import { addedJobs } from '../../api/jobs/job-body.ts';
import { only } from '../../machines/runtime/transaction.ts';
import type { GatewayContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import type { Sending } from '../http/route.ts';
import { send } from '../http/transact.ts';
import type { PostedJobs } from './parse-jobs.ts';

/** Adds the jobs atomically and returns the ID and state of each. */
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

/** Builds the error, omitting the job's index if only one job was sent. */
const notAdded = (reason: string, isOne: boolean): RequestProblem =>
  abortProblem(isOne ? reason.replace(/^(idConflict|parentNotFound) .*/, '$1') : reason);
