import type { KnownCertificates } from '../../api/auth/certificate-status.ts';
import { fetchClusterView } from '../../client/cluster/cluster-view.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { leaseReadOptions } from '../../common/read-options.ts';

export async function fetchKnownCertificates(
  client: ClusterClient,
  timeoutMs: number,
): Promise<KnownCertificates> {
  const view = await fetchClusterView(client);
  const { answer } = await client
    .query('auth.certificates', {}, leaseReadOptions, timeoutMs)
    .catch((error: unknown) => {
      if (!(error instanceof ClusterError) || error.code !== 'notUnderstood') throw error;
      throw new ClusterError('level', 'the leader runs a version before 0.5.0; upgrade it');
    });
  return { view, records: answer.certificates };
}
