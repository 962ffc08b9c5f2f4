import type { ClusterClient } from '../../client/cluster-client.ts';
import type { Read } from '../../client/read/query.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';

/** What is said when no leader has answered, whether there is one or not. */
const silences: readonly string[] = ['noLeader', 'overloaded'];

/** Deadlines are the affair of the leader, which answers without the log. */
export async function keepLeasesAlive(
  client: ClusterClient,
  leases: readonly number[],
  timeoutMs: number,
): Promise<Read<'leases.keepAlive'>> {
  const demand = { consistency: 'lease' } as const;
  try {
    return await client.query('leases.keepAlive', { leases }, demand, timeoutMs);
  } catch (error) {
    const isOpen = error instanceof ClusterError && silences.includes(error.code);
    // For all other queries that is the same as an effect that there never was.
    throw isOpen ? new ClusterError('outcomeUnknown', 'no leader has answered in time') : error;
  }
}
