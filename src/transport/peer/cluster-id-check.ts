import type { NodeId } from '../../common/types.ts';
import { type ClusterReference, isSameCluster } from '../../consensus/state/cluster-identity.ts';
import type { ClusterId, Identity, Message, MessageBody } from '../../consensus/state/types.ts';
import type { Envelope__Output as WireEnvelope } from '../generated/gossipraft/Envelope.ts';
import { readEnvelope } from '../wire/gossip.ts';
import { MalformedMessage, requirePresent } from '../wire/validate.ts';
import type { PeerSecurity } from './peer-identity.ts';

export type AdmissionContext = {
  /** Returns this server's cluster, which changes when a new server joins one. */
  readonly cluster: () => ClusterReference;
  readonly self: NodeId;
  /** Whether the server is a member, by ID and data directory. */
  readonly isMember: (server: Pick<Identity, 'id' | 'directoryId'>) => boolean;
  /**
   * TLS credentials and certificate checks for peers. If omitted, the transport uses only
   * plaintext.
   */
  readonly security?: PeerSecurity;
};

/** The gRPC metadata key under which a server sends its cluster ID when it rejects a call. */
export const clusterIdKey = 'cluster-id';

/** Thrown for a message from another cluster. Only the sender's identity has been read. */
export class ForeignClusterMessage extends MalformedMessage {
  readonly server: NodeId;
  readonly clusterId: ClusterId;

  constructor(server: NodeId, clusterId: ClusterId, text: string) {
    super(text);
    this.server = server;
    this.clusterId = clusterId;
  }
}

/**
 * Checks a message's cluster and recipient, then decodes it. Throws a MalformedMessage if it is not
 * for this server. Non-members are admitted, so that the consensus core can send them the
 * configuration.
 */
export function admit(
  admission: AdmissionContext,
  wire: WireEnvelope | null,
  readBody: () => MessageBody,
): Message {
  const envelope = admitEnvelope(admission, wire);
  return { envelope: readEnvelope(envelope), body: readBody() };
}

/** Throws a MalformedMessage if the message header names another cluster or recipient. */
export function admitEnvelope(
  { cluster, self }: AdmissionContext,
  wire: WireEnvelope | null,
): WireEnvelope {
  const envelope = requirePresent(wire, 'envelope');
  assertSameCluster(cluster(), envelope);
  if (envelope.to !== self) {
    const sender = quote(envelope.from);
    throw new MalformedMessage(
      `${sender} addressed its message to another server; check the configured ports`,
    );
  }
  return envelope;
}

function assertSameCluster(own: ClusterReference, envelope: WireEnvelope): void {
  const { clusterName, from } = envelope;
  const clusterId = (envelope.clusterId || undefined) as ClusterId | undefined;
  if (isSameCluster(own, { clusterId, clusterName })) return;
  const sender = quote(from);
  if (own.clusterId === undefined || clusterId === undefined) {
    throw new MalformedMessage(
      `${sender} belongs to the cluster ${quote(clusterName)}, not to "${own.clusterName}"`,
    );
  }
  const senderClusterId = quote(clusterId).slice(1, -1) as ClusterId;
  throw new ForeignClusterMessage(
    quote(from).slice(1, -1) as NodeId,
    senderClusterId,
    `${sender} belongs to the cluster ${senderClusterId}, not to ${own.clusterId}`,
  );
}

/** Truncates, escapes and quotes untrusted text for a log line. */
const quote = (text: string): string => JSON.stringify(text.slice(0, 64));
