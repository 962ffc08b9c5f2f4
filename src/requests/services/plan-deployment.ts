import { abortProblem } from '../../api/abort-problem.ts';
import { toDecisionBody, toStoppedInstanceBody } from '../../api/services/deployment-body.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { QueryFields, QueryResult } from '../../machines/runtime/registry.ts';

/** Performs a dry run of a deployment. Rejects with the error that deploying would cause. */
export async function planDeployment(
  client: ClusterClient,
  desired: QueryFields<'services.plan'>,
  timeoutMs: number,
): Promise<QueryResult<'services.plan'>> {
  try {
    const readOptions = { consistency: 'lease' } as const;
    return (await client.query('services.plan', desired, readOptions, timeoutMs)).answer;
  } catch (error) {
    const isAborted = error instanceof ClusterError && error.code === 'tooMuch';
    throw isAborted ? abortProblem(error.message) : error;
  }
}

export const toPlanBody = (plan: QueryResult<'services.plan'>) => ({
  changes: plan.isChanged,
  decisions: plan.decisions.map(toDecisionBody),
  ends: plan.ends.map(toStoppedInstanceBody),
  whole: plan.isWhole,
});
