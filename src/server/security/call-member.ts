import type { PeerAddress } from '../../common/addresses.ts';
import type { ClientToServerClient } from '../../transport/generated/gossipraft/ClientToServer.ts';
import { toChannelTarget } from '../../transport/grpc/channel-target.ts';
import { prepareChannel } from '../../transport/grpc/dialer.ts';
import { ClientToServer } from '../../transport/grpc/proto-definitions.ts';
import type { PeerSecurity } from '../../transport/peer/peer-identity.ts';

type Callback<Reply> = (error: Error | null, reply?: Reply) => void;

/** Makes one call to another member with this server's certificate. Rejects if it fails or is refused. */
export function callMember<Reply extends { readonly refused: { readonly detail: string } | null }>(
  member: PeerAddress,
  security: PeerSecurity,
  start: (client: ClientToServerClient, done: Callback<Reply>) => void,
): Promise<Reply> {
  // `hasToken` selects TLS in mode `accept` too, where the member still needs our certificate.
  const dial = { store: security.dial.store, hasToken: true };
  const channel = prepareChannel(member.id, dial, peer => security.findRevocation(peer));
  const client = new ClientToServer(toChannelTarget(member), ...channel);
  return new Promise((resolve, reject) =>
    start(client, (error, reply) => {
      client.close();
      if (reply === undefined || reply.refused) reject(error ?? new Error(reply?.refused?.detail));
      else resolve(reply);
    }),
  );
}
