import { type ClientDuplexStream, Metadata, type ServiceError, status } from '@grpc/grpc-js';
import type { PeerAddress } from '../../common/addresses.ts';
import type { ClusterId, NodeId } from '../../common/types.ts';
import type { Message } from '../../consensus/state/types.ts';
import type { CertificateInfo } from '../../security/certificates.ts';
import type { Envelope__Output as WireEnvelope } from '../generated/gossipraft/Envelope.ts';
import type { ServerToServerClient } from '../generated/gossipraft/ServerToServer.ts';
import { toGrpcAddress } from '../grpc/channel-options.ts';
import {
  describeTlsFailure,
  isDialingTls,
  onDialChange,
  prepareChannel,
  probeTls,
} from '../grpc/dialer.ts';
import { ServerToServer } from '../grpc/proto-definitions.ts';
import { probeTcp } from '../grpc/tcp-probe.ts';
import { ChunkAssembler, reassembledMaxBytes } from '../wire/chunks.ts';
import { writeEnvelope } from '../wire/gossip.ts';
import { readHeartbeatReply, readPullReply } from '../wire/messages.ts';
import { getMalformedReason } from '../wire/validate.ts';
import {
  type AdmissionContext,
  admitMessage,
  clusterIdMetadataKey,
  ForeignClusterMessage,
} from './cluster-id-check.ts';
import { authenticateSender, UnauthenticatedPeer } from './peer-identity.ts';
import { ReconnectProbe } from './reconnect-probe.ts';
import type { TransportListener } from './transport.ts';

/** The maximum messages buffered per stream for a slow peer. Further ones are dropped. */
const backlogMaxMessages = 64;
const retryDelayMs = 100;
/** The reconnect delay after the peer rejected us, since a quick retry would fail too. */
const rejectedRetryDelayMs = 5000;
/** The reconnect delay after a TLS failure, which an operator can fix without a restart. */
const tlsRetryDelayMs = 1000;
/** An unchanged TLS failure is reported at most once per interval. */
const tlsReportIntervalMs = 60_000;
const voteTimeoutMs = 2000;

type Stream = Pick<ClientDuplexStream<object, object>, 'write' | 'writableLength' | 'cancel'>;
type Streams = { heartbeat: Stream; pull: Stream; update: Stream };

/** The message types sent on an outbound link. Replies return on the stream of their request. */
type PeerRequest = Extract<
  Message['body'],
  { type: 'heartbeat' | 'requestVote' | 'pullEntries' | 'updatePosition' }
>;

export const isRequest = (body: Message['body']): body is PeerRequest =>
  body.type === 'heartbeat' ||
  body.type === 'requestVote' ||
  body.type === 'pullEntries' ||
  body.type === 'updatePosition';

/**
 * The outbound link to one peer: a long-lived stream per request type, reopened on failure. Entries
 * use a separate connection, so that they never delay heartbeats. A link that stays silent is
 * reconnected, because TCP can take minutes to recover after a partition.
 */
export class PeerLink {
  /** The peer's current address, then its previous one, in case it has not moved yet. */
  #addresses: readonly PeerAddress[];
  #failedAttempts = 0;
  readonly #admission: AdmissionContext;
  readonly #listener: TransportListener;
  readonly #silenceTimeoutMs: number;
  readonly #reconnectProbe: ReconnectProbe;
  #client: ServerToServerClient | undefined;
  #pullClient: ServerToServerClient | undefined;
  #streams: Streams | undefined;
  #isConnected = false;
  #isClosed = false;
  #reconnectTimer: NodeJS.Timeout | undefined;
  #watchdog: NodeJS.Timeout | undefined;
  /** The certificates that the peer presented on the current connections, by serial number. */
  #certificates = new Map<string, CertificateInfo>();
  #lastTlsReport = { reason: '', atMs: 0 };
  readonly #unsubscribe: (() => void) | undefined;

  constructor(
    peer: PeerAddress,
    admission: AdmissionContext,
    listener: TransportListener,
    silenceMs: number,
  ) {
    this.#addresses = [peer];
    this.#admission = admission;
    this.#listener = listener;
    this.#silenceTimeoutMs = silenceMs;
    this.#reconnectProbe = new ReconnectProbe({
      address: () => this.#address,
      silentAfterMs: silenceMs / 5,
      onHealed: () => this.#reconnect(undefined),
    });
    this.#unsubscribe = onDialChange(admission.security?.dial, () => this.#reopen());
    this.#open();
  }

  get peer(): NodeId {
    return this.#address.id;
  }

  /**
   * Changes the peer's address. An open connection stays; reconnects try the new address, then the
   * old one.
   */
  moveTo(peer: PeerAddress): void {
    const [currentAddress] = this.#addresses;
    if (currentAddress === undefined || toGrpcAddress(currentAddress) === toGrpcAddress(peer))
      return;
    this.#addresses = [peer, currentAddress];
    this.#failedAttempts = 0;
  }

  get #address(): PeerAddress {
    return this.#addresses[this.#failedAttempts % this.#addresses.length] as PeerAddress;
  }

  get isConnected(): boolean {
    return this.#isConnected;
  }

  send(envelope: Message['envelope'], body: PeerRequest): void {
    const streams = this.#streams;
    if (streams === undefined || !this.#isConnected) return;
    const wireEnvelope = writeEnvelope(envelope);
    if (body.type === 'requestVote') this.#requestVote({ envelope: wireEnvelope });
    else if (body.type === 'heartbeat') {
      writeOrDrop(streams.heartbeat, { envelope: wireEnvelope, probeMs: body.probeMs });
    } else if (body.type === 'pullEntries') {
      const { type: _, ...fields } = body;
      writeOrDrop(streams.pull, { envelope: wireEnvelope, ...fields });
    } else writeOrDrop(streams.update, { envelope: wireEnvelope, oneWay: body.isOneWay });
  }

  close(): void {
    this.#isClosed = true;
    this.#unsubscribe?.();
    clearTimeout(this.#reconnectTimer);
    this.#reconnectTimer = undefined;
    this.#reconnectProbe.stop();
    this.#tearDown();
  }

  /** Reconnects without delay, to use new credentials. */
  #reopen(): void {
    clearTimeout(this.#reconnectTimer);
    this.#reconnectTimer = undefined;
    this.#tearDown();
    this.#open();
  }

  #open(): void {
    this.#certificates = new Map();
    const client = this.#connect();
    this.#client = client;
    if (isDialingTls(this.#admission.security?.dial)) {
      probeTls(client, failure => this.#client === client && this.#reportTlsFailure(failure));
    }
    const metadata = new Metadata({ waitForReady: true });
    const heartbeatStream = client.heartbeat(metadata);
    this.#readReplies(heartbeatStream, client, readHeartbeatReply);
    // The peer sends its headers immediately, which confirms that the stream is open.
    heartbeatStream.once('metadata', () => {
      if (this.#client === client) this.#onConnected(client, heartbeatStream);
    });
    this.#resetWatchdog();
  }

  #connect(): ServerToServerClient {
    const certificates = this.#certificates;
    const channel = prepareChannel(this.peer, this.#admission.security?.dial, certificate => {
      certificates.set(certificate.serial, certificate);
      const revocationReason = this.#admission.security?.findRevocation(certificate);
      if (revocationReason !== undefined) this.#reportTlsFailure(revocationReason);
      return revocationReason;
    });
    return new ServerToServer(toGrpcAddress(this.#address), ...channel);
  }

  #reportTlsFailure(reason: string): void {
    const [lastReport, atMs] = [this.#lastTlsReport, performance.now()];
    if (
      this.#isClosed ||
      (reason === lastReport.reason && atMs - lastReport.atMs < tlsReportIntervalMs)
    )
      return;
    this.#lastTlsReport = { reason, atMs };
    this.#listener.tlsFailed?.(this.peer, reason);
  }

  #onConnected(client: ServerToServerClient, heartbeatStream: Stream): void {
    this.#pullClient = this.#connect();
    const pullStream = this.#pullClient.pullEntries(new Metadata({ waitForReady: true }));
    const assembler = new ChunkAssembler({ usedBytes: 0, maxBytes: reassembledMaxBytes });
    this.#readReplies(pullStream, client, reply => readPullReply(reply, assembler));
    const updateStream = client.updatePosition();
    this.#readReplies(updateStream, client, () => ({ type: 'updatePositionReply' }));
    this.#streams = { heartbeat: heartbeatStream, pull: pullStream, update: updateStream };
    this.#isConnected = true;
    this.#resetWatchdog();
    this.#listener.connected(this.peer);
  }

  /**
   * Receives the stream's replies. If any stream fails, the entire link reconnects, so that it is
   * never partly open.
   */
  #readReplies<Reply extends { envelope: WireEnvelope | null }>(
    call: ClientDuplexStream<object, Reply>,
    client: ServerToServerClient,
    readBody: (reply: Reply) => Message['body'],
  ): void {
    const isCurrent = (): boolean => this.#client === client;
    call.on('data', (reply: Reply) => {
      if (isCurrent()) this.#receive(reply.envelope, () => readBody(reply));
    });
    call.on('error', (error: ServiceError) => {
      if (isCurrent()) this.#reconnect(error);
    });
    call.on('end', () => {
      if (isCurrent()) this.#reconnect(undefined);
    });
  }

  #reconnect(error: ServiceError | undefined, tlsFailure = error && findTlsFailure(error)): void {
    if (tlsFailure !== undefined) this.#reportTlsFailure(tlsFailure);
    const delayMs = tlsFailure === undefined ? retryDelayMs : tlsRetryDelayMs;
    const isRefusal =
      error?.code === status.PERMISSION_DENIED || error?.code === status.INVALID_ARGUMENT;
    if (isRefusal) this.#onRejected(error);
    const wasConnected = this.#isConnected;
    this.#tearDown();
    if (this.#isClosed) return;
    // After a disconnect, try the newest address first. After a failed attempt, try the other one.
    this.#failedAttempts = wasConnected ? 0 : this.#failedAttempts + 1;
    this.#reconnectTimer ??= setTimeout(
      () => {
        this.#reconnectTimer = undefined;
        this.#open();
        if (wasConnected) this.#probePeer();
      },
      isRefusal ? rejectedRetryDelayMs : delayMs,
    );
  }

  /**
   * Probes whether the peer refuses connections. gRPC retries without reporting why an attempt
   * failed.
   */
  #probePeer(): void {
    const [address = this.#address] = this.#addresses;
    const client = this.#client;
    void probeTcp(address).then(result => {
      const isCurrent = this.#client === client && !this.#isConnected;
      if (isCurrent && result === 'refused') this.#listener.connectionRefused(this.peer);
    });
  }

  /**
   * Reports that the peer rejected us, distinguishing a server of another cluster from one of ours.
   */
  #onRejected({ details, metadata }: ServiceError): void {
    const [clusterId] = metadata.get(clusterIdMetadataKey);
    const ownClusterId = this.#admission.cluster().clusterId;
    if (typeof clusterId !== 'string' || ownClusterId === undefined || clusterId === ownClusterId) {
      this.#listener.refused(`${this.peer} rejected the connection`, details);
    } else this.#reportForeignCluster(clusterId as ClusterId);
  }

  #reportForeignCluster(clusterId: ClusterId): void {
    const address = toGrpcAddress(this.#address);
    this.#listener.foreign({ server: this.peer, clusterId, address, isAnswer: true });
  }

  #tearDown(): void {
    clearTimeout(this.#watchdog);
    const wasConnected = this.#isConnected;
    const client = this.#client;
    this.#isConnected = false;
    this.#streams = undefined;
    this.#client = undefined;
    // Open streams end at the next keepalive ping. Do not cancel them here: cancelling from within
    // a stream's end callback can abort Node.js 20 (`std::bad_alloc`).
    client?.close();
    this.#pullClient?.close();
    if (wasConnected) this.#listener.disconnected(this.peer);
  }

  /** Restarts the timer that reconnects a silent link. */
  #resetWatchdog(): void {
    clearTimeout(this.#watchdog);
    this.#watchdog = setTimeout(() => this.#reconnect(undefined), this.#silenceTimeoutMs);
  }

  #receive(envelope: WireEnvelope | null, readBody: () => Message['body']): void {
    this.#watchdog?.refresh();
    this.#reconnectProbe.recordActivity();
    try {
      const message = admitMessage(this.#admission, envelope, readBody);
      for (const certificate of this.#certificates.values()) {
        authenticateSender(this.#admission.security, certificate, message.envelope);
      }
      this.#listener.received(message);
    } catch (error) {
      const reason = getMalformedReason(error);
      if (error instanceof UnauthenticatedPeer) {
        this.#reconnect(undefined, reason);
        return;
      }
      if (error instanceof ForeignClusterMessage) this.#reportForeignCluster(error.clusterId);
      else this.#listener.refused(toGrpcAddress(this.#address), reason);
      this.#reconnect(undefined);
    }
  }

  #requestVote(wireRequest: object): void {
    const deadline = Date.now() + voteTimeoutMs;
    const client = this.#client;
    client?.requestVote(wireRequest, { deadline }, (error, reply) => {
      if (error !== null || reply === undefined || this.#client !== client) return;
      this.#receive(reply.envelope, () => ({ type: 'requestVoteReply' }));
    });
  }
}

const findTlsFailure = (error: ServiceError): string | undefined =>
  error.code === status.UNAUTHENTICATED
    ? `it rejected our certificate: ${error.details}`
    : describeTlsFailure(error);

function writeOrDrop(stream: Stream, message: object): void {
  if (stream.writableLength < backlogMaxMessages) stream.write(message);
}
