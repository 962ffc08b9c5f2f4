import { Metadata } from '@grpc/grpc-js';
import type { PeerAddress } from '../../common/addresses.ts';
import type { ClusterReference } from '../../consensus/state/cluster-identity.ts';
import type { AccessChange } from '../../security/access-record.ts';
import type { ListRevocationsReply__Output as Reply } from '../../transport/generated/gossipraft/ListRevocationsReply.ts';
import type { PeerSecurity } from '../../transport/peer/peer-identity.ts';
import { callMember } from './call-member.ts';

/** All voters of a restored cluster have just bootstrapped it, so this is rarely reached. */
const timeoutMs = 30_000;

/** Fetches a member's record of revocations, and waits for the member if it is restarting. */
export async function fetchRevocations(
  member: PeerAddress,
  security: PeerSecurity,
  { clusterId, clusterName }: ClusterReference,
): Promise<readonly AccessChange[]> {
  const request = { clusterId: clusterId ?? '', clusterName };
  const metadata = new Metadata({ waitForReady: true });
  const { changes } = await callMember<Reply>(member, security, (client, done) =>
    client.ListRevocations(request, metadata, { deadline: Date.now() + timeoutMs }, done),
  );
  return changes;
}
