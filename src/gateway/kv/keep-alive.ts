import type { ClusterClient } from '../../client/cluster-client.ts';
import type { Read } from '../../client/read/query.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';

/** Error codes that mean no leader responded, although one may have received the request. */
const noResponseCodes: readonly string[] = ['noLeader', 'overloaded'];

/** Renews leases. This is a query, because the leader tracks lease deadlines in memory. */
export async function keepLeasesAlive(
  client: ClusterClient,
  leases: readonly number[],
  timeoutMs: number,
): Promise<Read<'leases.keepAlive'>> {
  const readOptions = { consistency: 'lease' } as const;
  try {
    return await client.query('leases.keepAlive', { leases }, readOptions, timeoutMs);
  } catch (error) {
    const isUnknown = error instanceof ClusterError && noResponseCodes.includes(error.code);
    // Unlike other queries, a keep-alive may have had an effect even though it got no response.
    throw isUnknown ? new ClusterError('outcomeUnknown', 'no leader responded in time') : error;
  }
}
