import type { NodeId } from '../../common/types.ts';
import { isRequest } from '../../consensus/index.ts';
import type { GrpcService } from '../grpc/grpc-server.ts';
import { ServerToServer } from '../grpc/proto-definitions.ts';
import type { AdmissionContext } from './cluster-id-check.ts';
import { InboundStreams, type TransferOptions } from './inbound-streams.ts';
import { type LinkTimeouts, PeerLink } from './peer-link.ts';
import type { Transport, TransportListener } from './transport.ts';

/** With up to this many peers, every link is always open. With more, links open on demand. */
const permanentLinksMax = 4;

export type GrpcTransportOptions = AdmissionContext &
  LinkTimeouts &
  TransferOptions & { readonly listener: TransportListener };

/**
 * Creates the peer transport. Requests use our outbound links; replies use the streams that peers
 * opened.
 */
export function createGrpcTransport(options: GrpcTransportOptions): {
  readonly transport: Transport;
  readonly service: GrpcService;
} {
  const { self, listener } = options;
  const admission: AdmissionContext = options;
  const inboundStreams = new InboundStreams(admission, listener, options);
  const links = new Map<NodeId, PeerLink>();
  const transport: Transport = {
    send(message) {
      const { envelope, body } = message;
      if (isRequest(body)) links.get(envelope.to)?.send(envelope, body);
      else inboundStreams.reply(message);
    },
    setPeers(peers) {
      const peersById = new Map(peers.map(peer => [peer.id, peer]));
      peersById.delete(self);
      for (const [id, link] of links) {
        const peer = peersById.get(id);
        if (peer !== undefined) link.moveTo(peer);
        else if (links.delete(id)) link.close();
      }
      for (const [id, peer] of peersById) {
        const link = links.get(id) ?? new PeerLink(peer, admission, listener, options);
        links.set(id, link);
        link.setPermanent(peersById.size <= permanentLinksMax);
      }
    },
    connectedPeers: () =>
      [...links.values()].filter(({ isConnected }) => isConnected).map(({ peer }) => peer),
    close() {
      for (const link of links.values()) link.close();
      return Promise.resolve();
    },
  };
  const service = { definition: ServerToServer.service, implementation: inboundStreams.handlers() };
  return { transport, service };
}
