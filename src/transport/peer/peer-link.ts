import { type ChannelCredentials, type ServiceError, status } from '@grpc/grpc-js';
import type { PeerAddress } from '../../common/addresses.ts';
import { nameResolver } from '../../common/dns/lookup.ts';
import { GrowingTimeout } from '../../common/platform/growing-timeout.ts';
import type { ClusterId, NodeId } from '../../common/types.ts';
import type { PeerRequest } from '../../consensus/state/messages.ts';
import type { Message } from '../../consensus/state/types.ts';
import type { CertificateInfo } from '../../security/certificates.ts';
import type { ServerToServerClient } from '../generated/gossipraft/ServerToServer.ts';
import { toGrpcAddress } from '../grpc/channel-options.ts';
import { toChannelTarget } from '../grpc/channel-target.ts';
import { describeTlsFailure, isDialingTls, onDialChange, prepareChannel } from '../grpc/dialer.ts';
import { handshakeTimeoutMs, isHandshaking } from '../grpc/handshakes.ts';
import { ServerToServer } from '../grpc/proto-definitions.ts';
import { probeTcp } from '../grpc/tcp-probe.ts';
import { getMalformedReason } from '../wire/validate.ts';
import {
  type AdmissionContext,
  clusterIdMetadataKey,
  ForeignClusterMessage,
} from './cluster-id-check.ts';
import { PeerConnection } from './peer-connection.ts';
import { authenticateSender, UnauthenticatedPeer } from './peer-identity.ts';
import { ReconnectProbe } from './reconnect-probe.ts';
import type { TransportListener } from './transport.ts';

const retryDelayMs = 100;
/** The reconnect delay after the peer rejected us, since a quick retry would fail too. */
const rejectedRetryDelayMs = 5000;
/** The reconnect delay after a TLS failure, which an operator can fix without a restart. */
const tlsRetryDelayMs = 1000;
/** An unchanged DNS or TLS failure is reported at most once per interval. */
const reportIntervalMs = 60_000;

export type LinkTimeouts = {
  /** A link is reconnected if opening it, or a heartbeat, gets no response for this long. */
  readonly silenceMs: number;
  /** Returns a longer `silenceMs` while this server or the peer is known to be slow. */
  readonly getSilenceMs?: (peer: NodeId) => number;
  /** A link that opened on demand closes after this long without a request. */
  readonly idleMs: number;
};

/**
 * The outbound link to one peer. It opens at the first request, reconnects on failure, and closes
 * when unused. A link with an unanswered heartbeat is reconnected too, because TCP can take minutes
 * to recover after a partition.
 */
export class PeerLink {
  /** The peer's current address, then its previous one, in case it has not moved yet. */
  #addresses: readonly PeerAddress[];
  #failedAttempts = 0;
  readonly #admission: AdmissionContext;
  readonly #listener: TransportListener;
  readonly #timeouts: LinkTimeouts;
  readonly #reconnectProbe: ReconnectProbe;
  readonly #silenceTimeout: GrowingTimeout;
  #connection: PeerConnection | undefined;
  #openedAtMs = 0;
  /** The credentials of the newest channel. */
  #credentials: ChannelCredentials | undefined;
  #isConnected = false;
  #isPermanent = false;
  #isClosed = false;
  /** True from `connected` until the heartbeat with which the core responds to it. */
  #isFirstHeartbeatDue = false;
  /** Set while the link is in use: connected, connecting or waiting to reconnect. */
  #idleTimer: NodeJS.Timeout | undefined;
  #reconnectTimer: NodeJS.Timeout | undefined;
  #watchdog: NodeJS.Timeout | undefined;
  /** The certificates that the peer presented on the current connections, by serial number. */
  #certificates = new Map<string, CertificateInfo>();
  #lastReport = { reason: '', atMs: 0 };
  readonly #unsubscribe: (() => void) | undefined;

  constructor(
    peer: PeerAddress,
    admission: AdmissionContext,
    listener: TransportListener,
    timeouts: LinkTimeouts,
  ) {
    this.#addresses = [peer];
    this.#admission = admission;
    this.#listener = listener;
    this.#timeouts = timeouts;
    this.#silenceTimeout = new GrowingTimeout(timeouts.silenceMs);
    this.#reconnectProbe = new ReconnectProbe({
      address: () => this.#address,
      silentAfterMs: timeouts.silenceMs / 5,
      onHealed: () => this.#reconnect(undefined),
    });
    this.#unsubscribe = onDialChange(admission.security?.dial, () => this.#reopen());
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

  /** Sets whether the link stays open, with all its streams, even without requests. */
  setPermanent(isPermanent: boolean): void {
    if (isPermanent === this.#isPermanent) return;
    this.#isPermanent = isPermanent;
    this.connect();
  }

  /** Opens the link unless it is in use, and restarts its idle timeout. */
  connect(): void {
    if (this.#isClosed) return;
    if (this.#idleTimer !== undefined) {
      this.#idleTimer.refresh();
      return;
    }
    const { idleMs, silenceMs } = this.#timeouts;
    // A slow server sends fewer requests, so the idle timeout grows like the other one.
    const idleTimeoutMs = (idleMs * this.#silenceMs) / silenceMs;
    this.#idleTimer = setTimeout(() => this.#isPermanent || this.#release(), idleTimeoutMs);
    this.#open();
  }

  /** Sends a request. If the link is not connected, drops the request and starts to connect. */
  send(envelope: Message['envelope'], body: PeerRequest): void {
    const isHeartbeat = body.type === 'heartbeat';
    // Every reconnect causes a heartbeat. If that counted as use, a link to a peer that accepts
    // connections and then fails would never close.
    if (isHeartbeat && this.#isFirstHeartbeatDue) this.#isFirstHeartbeatDue = false;
    else this.connect();
    if (!this.#isConnected) return;
    // Only heartbeats always get a reply.
    if (isHeartbeat) this.#expectResponse();
    this.#connection?.send(envelope, body);
  }

  close(): void {
    this.#isClosed = true;
    this.#unsubscribe?.();
    this.#release();
  }

  /** Releases the link's sockets, streams and timers. The next request opens it again. */
  #release(): void {
    clearTimeout(this.#idleTimer);
    clearTimeout(this.#reconnectTimer);
    this.#idleTimer = undefined;
    this.#reconnectTimer = undefined;
    this.#reconnectProbe.stop();
    if (this.#isConnected) {
      this.#failedAttempts = 0;
      this.#connection?.endStreams();
    } else this.#failedAttempts += 1;
    this.#tearDown();
  }

  /** Reconnects without delay, to use new credentials. */
  #reopen(): void {
    if (this.#idleTimer === undefined) return;
    clearTimeout(this.#reconnectTimer);
    this.#reconnectTimer = undefined;
    this.#tearDown();
    this.#open();
  }

  #open(): void {
    this.#certificates = new Map();
    this.#openedAtMs = performance.now();
    // The pull channel may open later, and must reach the same address even after `moveTo`.
    const address = toChannelTarget(this.#address);
    this.#connection = new PeerConnection(this.#admission, () => this.#createClient(address), {
      opened: () => this.#onConnected(),
      received: decode => this.#receive(decode),
      // If any stream fails, the entire link reconnects, so that it is never partly open.
      failed: error => this.#reconnect(error),
    });
    if (isDialingTls(this.#admission.security?.dial)) {
      this.#connection.probeTls(failure => this.#reportFailure(failure));
    }
    this.#expectResponse();
  }

  #createClient(address: string): ServerToServerClient {
    const certificates = this.#certificates;
    const channel = prepareChannel(this.peer, this.#admission.security?.dial, certificate => {
      certificates.set(certificate.serial, certificate);
      const revocationReason = this.#admission.security?.findRevocation(certificate);
      if (revocationReason !== undefined) this.#reportFailure(revocationReason);
      return revocationReason;
    });
    [this.#credentials] = channel;
    return new ServerToServer(address, ...channel);
  }

  #reportFailure(reason: string): void {
    const [lastReport, atMs] = [this.#lastReport, performance.now()];
    if (
      this.#isClosed ||
      (reason === lastReport.reason && atMs - lastReport.atMs < reportIntervalMs)
    )
      return;
    this.#lastReport = { reason, atMs };
    this.#listener.connectFailed?.(this.peer, reason);
  }

  #onConnected(): void {
    if (this.#isPermanent) this.#connection?.openAllStreams();
    this.#isConnected = true;
    this.#isFirstHeartbeatDue = true;
    this.#recordResponse();
    this.#listener.connected(this.peer);
  }

  #reconnect(error: ServiceError | undefined, tlsFailure = error && findTlsFailure(error)): void {
    if (tlsFailure !== undefined) this.#reportFailure(tlsFailure);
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
    const connection = this.#connection;
    void probeTcp(address).then(result => {
      const isCurrent = this.#connection === connection && !this.#isConnected;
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
    this.#watchdog = undefined;
    const wasConnected = this.#isConnected;
    this.#isConnected = false;
    this.#isFirstHeartbeatDue = false;
    this.#connection?.close();
    this.#connection = undefined;
    if (wasConnected) this.#listener.disconnected(this.peer);
  }

  /** Starts the timers that reconnect a silent link, unless an earlier request started them. */
  #expectResponse(): void {
    this.#watchdog ??= setTimeout(() => this.#onSilence(), this.#silenceMs);
    this.#reconnectProbe.start();
  }

  get #silenceMs(): number {
    return Math.max(this.#silenceTimeout.ms, this.#timeouts.getSilenceMs?.(this.peer) ?? 0);
  }

  #onSilence(): void {
    const mayWait = !this.#isConnected && performance.now() - this.#openedAtMs < handshakeTimeoutMs;
    if (mayWait && isHandshaking(this.#credentials)) {
      this.#watchdog?.refresh();
      return;
    }
    // A peer that accepts connections is slow, not partitioned, so the next attempt gets more time.
    if (this.#reconnectProbe.isAccepted) this.#silenceTimeout.expire();
    const lookupFailure = nameResolver.describeFailure(this.#address.host);
    if (lookupFailure !== undefined) this.#reportFailure(lookupFailure);
    this.#reconnect(undefined);
  }

  #recordResponse(): void {
    clearTimeout(this.#watchdog);
    this.#watchdog = undefined;
    this.#reconnectProbe.stop();
  }

  #receive(decode: () => Message): void {
    this.#recordResponse();
    try {
      const message = decode();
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
}

const findTlsFailure = (error: ServiceError): string | undefined =>
  error.code === status.UNAUTHENTICATED
    ? `it rejected our certificate: ${error.details}`
    : describeTlsFailure(error);
