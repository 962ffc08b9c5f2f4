import type { ServerDuplexStream, sendUnaryData } from '@grpc/grpc-js';
import { Metadata, status } from '@grpc/grpc-js';
import type { DirectoryId, NodeId } from '../../common/types.ts';
import { noPosition } from '../../consensus/state/position.ts';
import type { Envelope, Message } from '../../consensus/state/types.ts';
import type { Envelope__Output as WireEnvelope } from '../generated/gossipraft/Envelope.ts';
import type { RequestVoteReply } from '../generated/gossipraft/RequestVoteReply.ts';
import type { ServerToServerHandlers } from '../generated/gossipraft/ServerToServer.ts';
import { getCallSecurity } from '../grpc/call-security.ts';
import { EnvelopeReader, EnvelopeWriter } from '../wire/envelope-stream.ts';
import { writeEnvelope } from '../wire/gossip.ts';
import { readPullEntries, writeHeartbeatReply } from '../wire/messages.ts';
import { getMalformedReason, requireDuration } from '../wire/validate.ts';
import {
  type AdmissionContext,
  admitEnvelope,
  clusterIdMetadataKey,
  ForeignClusterMessage,
} from './cluster-id-check.ts';
import { sendHeaders } from './encodings.ts';
import {
  authenticateSender,
  findConnectionError,
  RevokedPeer,
  UnauthenticatedPeer,
} from './peer-identity.ts';
import { PullReplyQueue } from './pull-replies.ts';
import type { TransportListener } from './transport.ts';

/**
 * The maximum replies buffered for a slow peer. Further ones are dropped; gossip repairs the loss.
 */
const backlogMaxMessages = 64;
/** The maximum unanswered RequestVote calls per candidate. */
const pendingVoteCallsMax = 16;

/** Serves a snapshot to a caller whose envelope has been validated. */
export type ServeSnapshot = (
  call: Parameters<ServerToServerHandlers['FetchSnapshot']>[0],
  envelope: Envelope,
) => void;

/** How this server sends log entries and snapshots. */
export type TransferOptions = {
  /** Handles FetchSnapshot calls, which bypass the consensus core. */
  readonly fetchSnapshot: ServeSnapshot;
  /** Whether the peer is in another zone, so that large messages to it are compressed. */
  readonly isDistant?: (peer: NodeId) => boolean;
};

type VoteCall = Parameters<ServerToServerHandlers['RequestVote']>[0];
type PeerCall = Pick<VoteCall, 'metadata' | 'getPeer'>;
type StreamKind = 'heartbeat' | 'pull' | 'update';
/** The writable side of an inbound stream. */
type ReplyCall = Pick<
  ServerDuplexStream<object, object>,
  'write' | 'end' | 'emit' | 'cancelled' | 'writableEnded' | 'writableLength'
>;
type ReplyStream = { readonly call: ReplyCall; readonly envelopes: EnvelopeWriter };
type InboundPeer = {
  readonly directoryId: DirectoryId;
  readonly streams: Map<StreamKind, ReplyStream>;
  /** The send queue of the `pull` stream. */
  pullReplies: PullReplyQueue | undefined;
  readonly votes: sendUnaryData<RequestVoteReply>[];
};

/** Manages the streams that peers open to this server: receives requests and sends the replies. */
export class InboundStreams {
  readonly #admission: AdmissionContext;
  readonly #listener: TransportListener;
  readonly #transfers: TransferOptions;
  readonly #peers = new Map<NodeId, InboundPeer>();

  constructor(
    admission: AdmissionContext,
    listener: TransportListener,
    transfers: TransferOptions,
  ) {
    this.#admission = admission;
    this.#listener = listener;
    this.#transfers = transfers;
  }

  /** Returns the handlers of the ServerToServer gRPC service. */
  handlers(): ServerToServerHandlers {
    return {
      Heartbeat: call =>
        this.#serveStream('heartbeat', call, ({ probeMs }) => ({
          type: 'heartbeat',
          probeMs: requireDuration(probeMs, 'probeMs'),
        })),
      PullEntries: call => this.#serveStream('pull', call, readPullEntries),
      FetchSnapshot: call => this.#serveSnapshot(call),
      UpdatePosition: call =>
        this.#serveStream('update', call, ({ oneWay }) => ({
          type: 'updatePosition',
          isOneWay: oneWay,
        })),
      RequestVote: (call, callback) => {
        if (!this.#checkConnection(call, callback)) return;
        const message = this.#admit(call.getPeer(), call.request.envelope, () => ({
          type: 'requestVote',
        }));
        if (typeof message === 'string') {
          callback(this.#permissionDeniedError(message));
          return;
        }
        const authFailure = this.#authenticate(call, message.envelope);
        if (authFailure !== undefined) {
          callback(unauthenticatedError(authFailure.message));
          return;
        }
        // The core never replies to a non-member's vote request, so do not keep the call open.
        if (this.#isMember(message.envelope)) this.#queueVote(message.envelope, call, callback);
        else callback(this.#permissionDeniedError(`${message.envelope.from} is not a member`));
        this.#listener.received(message);
      },
    };
  }

  /** Sends a reply on the stream of its request. Drops it if that stream has closed. */
  reply({ envelope, body }: Message): void {
    const inboundPeer = this.#peers.get(envelope.to);
    if (inboundPeer === undefined) return;
    switch (body.type) {
      case 'heartbeatReply':
        writeOrDrop(inboundPeer.streams.get('heartbeat'), envelope, writeHeartbeatReply(body));
        break;
      case 'pullBatch':
      case 'pullRefused':
        inboundPeer.pullReplies?.send(envelope, body);
        break;
      case 'updatePositionReply':
        writeOrDrop(inboundPeer.streams.get('update'), envelope, {});
        break;
      case 'requestVoteReply':
        inboundPeer.votes.shift()?.(null, { envelope: writeEnvelope(envelope) });
        break;
      default:
        break;
    }
  }

  #serveStream<Request extends { envelope: WireEnvelope | null }>(
    kind: StreamKind,
    call: ServerDuplexStream<Request, object>,
    readBody: (request: Request) => Message['body'],
  ): void {
    if (!this.#checkConnection(call, error => call.emit('error', error))) return;
    let senderId: NodeId | undefined;
    sendHeaders(call, kind === 'pull' ? () => this.#isDistant(senderId) : undefined);
    const reader = new EnvelopeReader();
    const stream = { call, envelopes: new EnvelopeWriter() };
    call.on('data', (request: Request) => {
      const message = this.#admit(
        call.getPeer(),
        request.envelope,
        () => readBody(request),
        reader,
      );
      if (typeof message === 'string') {
        call.emit('error', this.#permissionDeniedError(message));
        return;
      }
      const sender = message.envelope;
      const authFailure = this.#authenticate(call, sender);
      if (authFailure !== undefined) {
        unregister();
        this.#rejectMessage(stream, message, authFailure);
        return;
      }
      // Allow one sender per stream. Closing it cleans up only that sender, so others would leak.
      const hasSenderChanged = senderId !== undefined && senderId !== sender.from;
      senderId ??= sender.from;
      const problem = hasSenderChanged
        ? `this stream belongs to ${senderId}, not to ${sender.from}`
        : this.#registerStream(sender, kind, stream);
      if (problem !== undefined) {
        call.emit('error', this.#permissionDeniedError(problem));
        return;
      }
      this.#listener.received(message);
    });
    const unregister = (): void => this.#unregisterStream(senderId, kind, stream);
    call.on('end', () => {
      unregister();
      call.end();
    });
    call.on('error', unregister);
    call.on('cancelled', unregister);
  }

  /** Returns whether the connection may carry peer RPCs. If not, it fails the call. */
  #checkConnection(call: PeerCall, fail: (error: { code: status }) => void): boolean {
    const reason = findConnectionError(this.#admission.security, getCallSecurity(call));
    if (reason === undefined) return true;
    this.#listener.refused(call.getPeer(), reason);
    fail(unauthenticatedError(reason));
    return false;
  }

  /**
   * Checks that the message's sender matches the connection's certificate. After
   * `#checkConnection`, only a permitted plaintext connection can lack a certificate.
   */
  #authenticate(call: PeerCall, sender: Envelope): UnauthenticatedPeer | undefined {
    const { peer } = getCallSecurity(call);
    try {
      if (peer !== undefined) authenticateSender(this.#admission.security, peer, sender);
      return undefined;
    } catch (error) {
      if (!(error instanceof UnauthenticatedPeer)) throw error;
      this.#listener.refused(call.getPeer(), error.message);
      return error;
    }
  }

  /**
   * Ends the stream with an error. A sender that was removed from the cluster first receives the
   * current membership, so that it learns of its removal.
   */
  #rejectMessage(
    stream: ReplyStream,
    { envelope, body }: Message,
    authFailure: UnauthenticatedPeer,
  ): void {
    const { security } = this.#admission;
    if (authFailure instanceof RevokedPeer && security && !this.#isMember(envelope)) {
      // Respond only on the heartbeat stream. Failing another stream would make the peer close its
      // link before the removal notice arrives.
      if (body.type !== 'heartbeat') return;
      const reply = { probeMs: body.probeMs, staleMs: undefined, upTo: noPosition };
      const notice = security.buildRemovalNotice(envelope.from);
      writeOrDrop(stream, notice, writeHeartbeatReply({ type: 'heartbeatReply', ...reply }));
    }
    stream.call.emit('error', unauthenticatedError(authFailure.message));
  }

  #admit(
    address: string,
    envelope: WireEnvelope | null,
    readBody: () => Message['body'],
    reader?: EnvelopeReader,
  ): Message | string {
    return this.#tryAdmit(address, () => ({
      envelope: admitEnvelope(this.#admission, envelope, reader),
      body: readBody(),
    }));
  }

  /**
   * Returns the result of `validate`. If it rejects the message, notifies the listener and returns
   * the reason.
   */
  #tryAdmit<T>(address: string, validate: () => T): T | string {
    try {
      return validate();
    } catch (error) {
      const reason = getMalformedReason(error);
      if (error instanceof ForeignClusterMessage) {
        const { server, clusterId } = error;
        this.#listener.foreign({ server, clusterId, address, isAnswer: false });
      } else this.#listener.refused(address, reason);
      return reason;
    }
  }

  /**
   * Builds a PERMISSION_DENIED error with our cluster ID, so that the caller can detect a wrong
   * address.
   */
  #permissionDeniedError(details: string): { code: status; details: string; metadata: Metadata } {
    const metadata = new Metadata();
    const { clusterId } = this.#admission.cluster();
    if (clusterId !== undefined) metadata.set(clusterIdMetadataKey, clusterId);
    return { code: status.PERMISSION_DENIED, details, metadata };
  }

  #serveSnapshot(call: Parameters<ServerToServerHandlers['FetchSnapshot']>[0]): void {
    const fail = (error: object) => call.emit('error', error);
    if (!this.#checkConnection(call, fail)) return;
    const envelope = this.#tryAdmit(call.getPeer(), () =>
      admitEnvelope(this.#admission, call.request.envelope),
    );
    if (typeof envelope === 'string') {
      fail(this.#permissionDeniedError(envelope));
      return;
    }
    const authFailure = this.#authenticate(call, envelope);
    if (authFailure !== undefined) {
      fail(unauthenticatedError(authFailure.message));
      return;
    }
    sendHeaders(call, () => this.#isDistant(envelope.from));
    this.#transfers.fetchSnapshot(call, envelope);
  }

  #isDistant(peer: NodeId | undefined): boolean {
    return peer !== undefined && this.#transfers.isDistant?.(peer) === true;
  }

  /**
   * Returns the sender's inbound state, replacing any that belongs to a different data directory.
   */
  #getOrCreatePeer({ from, fromDirectoryId: directoryId }: Envelope): InboundPeer {
    const knownPeer = this.#peers.get(from);
    if (knownPeer?.directoryId === directoryId) return knownPeer;
    for (const stream of knownPeer?.streams.values() ?? []) stream.call.end();
    const inboundPeer = { directoryId, streams: new Map(), pullReplies: undefined, votes: [] };
    this.#peers.set(from, inboundPeer);
    return inboundPeer;
  }

  /**
   * Makes `stream` the sender's current stream and ends the previous one, which may be half-open.
   * Returns an error message instead if a non-member would take over the streams of a member with
   * the same ID.
   */
  #registerStream(sender: Envelope, kind: StreamKind, stream: ReplyStream): string | undefined {
    if (this.#conflictsWithMember(sender)) {
      return `member ${sender.from} is already connected with another data directory`;
    }
    const inboundPeer = this.#getOrCreatePeer(sender);
    const previousStream = inboundPeer.streams.get(kind);
    if (previousStream === stream) return undefined;
    inboundPeer.streams.set(kind, stream);
    if (kind === 'pull')
      inboundPeer.pullReplies = new PullReplyQueue(stream.call, stream.envelopes);
    previousStream?.call.end();
    return undefined;
  }

  /** Whether the sender is a non-member that uses the ID of a connected member. */
  #conflictsWithMember({ from, fromDirectoryId }: Envelope): boolean {
    const knownPeer = this.#peers.get(from);
    if (knownPeer === undefined || knownPeer.directoryId === fromDirectoryId) return false;
    const { isMember } = this.#admission;
    const isIdTaken = isMember({ id: from, directoryId: knownPeer.directoryId });
    return isIdTaken && !isMember({ id: from, directoryId: fromDirectoryId });
  }

  #unregisterStream(peer: NodeId | undefined, kind: StreamKind, stream: ReplyStream): void {
    if (peer === undefined) return;
    const inboundPeer = this.#peers.get(peer);
    if (inboundPeer === undefined) return;
    if (inboundPeer.streams.get(kind) === stream) {
      inboundPeer.streams.delete(kind);
      if (kind === 'pull') inboundPeer.pullReplies = undefined;
    }
    this.#dropIfUnused(peer, inboundPeer);
  }

  /**
   * Deletes a sender's state once it has no open calls. Any client can connect, so it must not
   * accumulate.
   */
  #dropIfUnused(peer: NodeId, inboundPeer: InboundPeer): void {
    const isUnused = inboundPeer.streams.size === 0 && inboundPeer.votes.length === 0;
    if (isUnused && this.#peers.get(peer) === inboundPeer) this.#peers.delete(peer);
  }

  #isMember({ from, fromDirectoryId }: Envelope): boolean {
    return this.#admission.isMember({ id: from, directoryId: fromDirectoryId });
  }

  #queueVote(candidate: Envelope, call: VoteCall, callback: sendUnaryData<RequestVoteReply>): void {
    const inboundPeer = this.#getOrCreatePeer(candidate);
    const { votes } = inboundPeer;
    votes.push(callback);
    // A server that has not joined a cluster leaves vote requests unanswered. Remove cancelled
    // calls from the queue, or they would receive the replies meant for later calls.
    call.on('cancelled', () => {
      const index = votes.indexOf(callback);
      if (index >= 0) votes.splice(index, 1);
      this.#dropIfUnused(candidate.from, inboundPeer);
    });
    if (votes.length > pendingVoteCallsMax) {
      votes.shift()?.({ code: status.ABORTED, details: 'superseded by a newer vote request' });
    }
  }
}

const unauthenticatedError = (details: string) => ({ code: status.UNAUTHENTICATED, details });

function writeOrDrop(stream: ReplyStream | undefined, envelope: Envelope, fields: object): void {
  if (stream === undefined) return;
  const { call, envelopes } = stream;
  if (call.cancelled || call.writableEnded || call.writableLength >= backlogMaxMessages) return;
  call.write({ envelope: envelopes.write(envelope), ...fields });
}
