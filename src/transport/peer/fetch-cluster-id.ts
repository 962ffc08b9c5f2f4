import type { PeerAddress } from '../../common/addresses.ts';
import { toChannelTarget } from '../grpc/channel-target.ts';
import { prepareChannel } from '../grpc/dialer.ts';
import { ServerToServer } from '../grpc/proto-definitions.ts';
import { clusterIdMetadataKey } from './cluster-id-check.ts';
import type { PeerSecurity } from './peer-identity.ts';

const timeoutMs = 5000;

/**
 * Asks a peer over TLS for the ID of its cluster. Resolves with undefined if that fails. The client
 * service would refuse the certificate of a non-member without naming the ID, whereas a peer rejects
 * an empty request with it.
 */
export function fetchClusterId(
  peer: PeerAddress,
  security: PeerSecurity,
): Promise<string | undefined> {
  // `hasToken` selects TLS in mode `accept` too.
  const dial = { store: security.dial.store, hasToken: true };
  const channel = prepareChannel(peer.id, dial, other => security.findRevocation(other));
  const client = new ServerToServer(toChannelTarget(peer), ...channel);
  return new Promise(resolve =>
    client.RequestVote({}, { deadline: Date.now() + timeoutMs }, error => {
      client.close();
      resolve(error?.metadata.get(clusterIdMetadataKey)[0]?.toString());
    }),
  );
}
