import type { NodeId } from '../../common/types.ts';
import { type ClusterReference, isSameCluster } from '../../consensus/state/cluster-identity.ts';
import type { ClusterId, Envelope, Identity } from '../../consensus/state/types.ts';
import type { Envelope__Output as WireEnvelope } from '../generated/gossipraft/Envelope.ts';
import { type Addressing, EnvelopeReader } from '../wire/envelope-stream.ts';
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
export const clusterIdMetadataKey = 'cluster-id';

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
 * Checks an envelope's cluster and recipient, then decodes it. Throws a MalformedMessage if it is not
 * for this server. Non-members are admitted, so that the consensus core can send them the
 * configuration. All envelopes of a stream need the same `reader`.
 */
export const admitEnvelope = (
  admission: AdmissionContext,
  wireEnvelope: WireEnvelope | null,
  reader = new EnvelopeReader(),
): Envelope =>
  reader.read(requirePresent(wireEnvelope, 'envelope'), addressing =>
    assertAddressedToUs(admission, addressing),
  );

function assertAddressedToUs({ cluster, self }: AdmissionContext, envelope: Addressing): void {
  assertSameCluster(cluster(), envelope);
  if (envelope.to !== self) {
    const quotedSender = quoteUntrusted(envelope.from);
    throw new MalformedMessage(
      `${quotedSender} addressed its message to another server; check the configured ports`,
    );
  }
}

function assertSameCluster(ownCluster: ClusterReference, envelope: Addressing): void {
  const { clusterName, from } = envelope;
  const clusterId = (envelope.clusterId || undefined) as ClusterId | undefined;
  if (isSameCluster(ownCluster, { clusterId, clusterName })) return;
  const quotedSender = quoteUntrusted(from);
  if (ownCluster.clusterId === undefined || clusterId === undefined) {
    throw new MalformedMessage(
      `${quotedSender} belongs to the cluster ${quoteUntrusted(clusterName)}, not to "${ownCluster.clusterName}"`,
    );
  }
  const senderClusterId = quoteUntrusted(clusterId).slice(1, -1) as ClusterId;
  throw new ForeignClusterMessage(
    quoteUntrusted(from).slice(1, -1) as NodeId,
    senderClusterId,
    `${quotedSender} belongs to the cluster ${senderClusterId}, not to ${ownCluster.clusterId}`,
  );
}

/** Truncates, escapes and quotes untrusted text for a log line. */
const quoteUntrusted = (text: string): string => JSON.stringify(text.slice(0, 64));
