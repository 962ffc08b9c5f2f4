import { abortProblem } from '../../api/abort-problem.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { QueryAnswer, QueryFields } from '../../machines/runtime/registry.ts';

/** Performs a dry run of a deployment. Rejects with the error that deploying would cause. */
export async function planDeployment(
  client: ClusterClient,
  wanted: QueryFields<'services.plan'>,
  timeoutMs: number,
): Promise<QueryAnswer<'services.plan'>> {
  try {
    const demand = { consistency: 'lease' } as const;
    return (await client.query('services.plan', wanted, demand, timeoutMs)).answer;
  } catch (error) {
    const isRefused = error instanceof ClusterError && error.code === 'tooMuch';
    throw isRefused ? abortProblem(error.message) : error;
  }
}
