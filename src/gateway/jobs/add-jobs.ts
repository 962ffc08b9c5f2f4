import { abortProblem } from '../../api/abort-problem.ts';
import type { RequestProblem } from '../../api/core/problem.ts';
import { expectAddResult, toAddOperation } from '../../api/jobs/add-operation.ts';
import { toAddedJobs } from '../../api/jobs/job-body.ts';
import type { ParsedJobs } from '../../api/jobs/parse-jobs.ts';
import { singleOperation } from '../../machines/runtime/transaction.ts';
import type { RouteContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import type { WriteOptions } from '../http/route.ts';
import { sendTransaction } from '../http/transact.ts';

/** Adds the jobs atomically and returns the ID and state of each. */
export async function addJobs(
  ctx: Exchange,
  context: RouteContext,
  { jobs, isSingle }: ParsedJobs,
  options: WriteOptions,
) {
  const transaction = singleOperation(toAddOperation(jobs));
  const { result, leader, term, index } = await sendTransaction(ctx, context, transaction, options);
  if (result.type === 'aborted') throw toAddError(result.reason, isSingle);
  const addedJobs = toAddedJobs(jobs, expectAddResult(result.answers[0]));
  return { added: addedJobs, index, term, leader };
}

/** Builds the error, omitting the job's index if only one job was sent. */
const toAddError = (reason: string, isSingle: boolean): RequestProblem =>
  abortProblem(isSingle ? reason.replace(/^(idConflict|parentNotFound) \d+/, '$1 ') : reason);
