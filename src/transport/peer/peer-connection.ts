import type { ClientDuplexStream, ServiceError } from '@grpc/grpc-js';
import type { PeerRequest } from '../../consensus/state/messages.ts';
import type { Message } from '../../consensus/state/types.ts';
import type { Envelope__Output as WireEnvelope } from '../generated/gossipraft/Envelope.ts';
import type { ServerToServerClient } from '../generated/gossipraft/ServerToServer.ts';
import { probeTls } from '../grpc/dialer.ts';
import { ChunkAssembler } from '../wire/chunks.ts';
import { EnvelopeReader, EnvelopeWriter } from '../wire/envelope-stream.ts';
import { writeEnvelope } from '../wire/gossip.ts';
import { readHeartbeatReply, readPullReply, writePullEntries } from '../wire/messages.ts';
import { type AdmissionContext, admitEnvelope } from './cluster-id-check.ts';
import { offerEncodings } from './encodings.ts';

/** The maximum messages buffered per stream for a slow peer. Further ones are dropped. */
const backlogMaxMessages = 64;
const voteTimeoutMs = 2000;

type Stream = {
  readonly call: Pick<ClientDuplexStream<object, object>, 'write' | 'writableLength' | 'end'>;
  readonly envelopes: EnvelopeWriter;
};

/** Receives the events of a connection until it is closed. */
type ConnectionListener = {
  opened(): void;
  /** `decode` throws a MalformedMessage if the message is invalid or not for this server. */
  received(decode: () => Message): void;
  /** Called when any stream fails or ends. */
  failed(error: ServiceError | undefined): void;
};

/**
 * The channels and streams of one connection attempt to a peer: a long-lived stream per request
 * type. Entries use a separate channel, so that they never delay heartbeats. The pull and update
 * streams open with their first request, which gRPC buffers meanwhile.
 */
export class PeerConnection {
  readonly #admission: AdmissionContext;
  readonly #createClient: () => ServerToServerClient;
  readonly #listener: ConnectionListener;
  readonly #client: ServerToServerClient;
  readonly #heartbeatStream: Stream;
  #pullClient: ServerToServerClient | undefined;
  #pullStream: Stream | undefined;
  #updateStream: Stream | undefined;
  #isClosed = false;

  constructor(
    admission: AdmissionContext,
    createClient: () => ServerToServerClient,
    listener: ConnectionListener,
  ) {
    this.#admission = admission;
    this.#createClient = createClient;
    this.#listener = listener;
    this.#client = createClient();
    const heartbeatStream = this.#client.heartbeat(offerEncodings({ waitForReady: true }));
    this.#heartbeatStream = this.#readReplies(heartbeatStream, readHeartbeatReply);
    // The peer sends its headers immediately, which confirms that the stream is open.
    heartbeatStream.once('metadata', () => {
      if (!this.#isClosed) listener.opened();
    });
  }

  /** Calls `report` with the cause if the TLS handshake fails. */
  probeTls(report: (failure: string) => void): void {
    probeTls(this.#client, failure => !this.#isClosed && report(failure));
  }

  /** Opens the pull and update streams ahead of their first request. */
  openAllStreams(): void {
    this.#openPullStream();
    this.#openUpdateStream();
  }

  send(envelope: Message['envelope'], body: PeerRequest): void {
    if (body.type === 'requestVote') this.#requestVote({ envelope: writeEnvelope(envelope) });
    else if (body.type === 'heartbeat')
      writeOrDrop(this.#heartbeatStream, envelope, { probeMs: body.probeMs });
    else if (body.type === 'pullEntries')
      writeOrDrop(this.#openPullStream(), envelope, writePullEntries(body));
    else writeOrDrop(this.#openUpdateStream(), envelope, { oneWay: body.isOneWay });
  }

  /** Ends the streams. The peer then ends its side, which lets `close` release the sockets. */
  endStreams(): void {
    for (const stream of [this.#heartbeatStream, this.#pullStream, this.#updateStream]) {
      stream?.call.end();
    }
  }

  close(): void {
    this.#isClosed = true;
    // Open streams end at the next keepalive ping. Cancelling them here could re-enter node:http2,
    // because a stream's end callback may be the caller.
    this.#client.close();
    this.#pullClient?.close();
  }

  #openPullStream(): Stream {
    if (this.#pullStream !== undefined) return this.#pullStream;
    this.#pullClient = this.#createClient();
    const call = this.#pullClient.pullEntries(offerEncodings({ waitForReady: true }));
    const assembler = new ChunkAssembler();
    this.#pullStream = this.#readReplies(call, reply => readPullReply(reply, assembler));
    return this.#pullStream;
  }

  #openUpdateStream(): Stream {
    this.#updateStream ??= this.#readReplies(this.#client.updatePosition(offerEncodings()), () => ({
      type: 'updatePositionReply',
    }));
    return this.#updateStream;
  }

  #readReplies<Reply extends { envelope: WireEnvelope | null }>(
    call: ClientDuplexStream<object, Reply>,
    readBody: (reply: Reply) => Message['body'],
  ): Stream {
    const [reader, envelopes] = [new EnvelopeReader(), new EnvelopeWriter()];
    call.on('data', (reply: Reply) => {
      if (this.#isClosed) return;
      this.#listener.received(() => ({
        envelope: admitEnvelope(this.#admission, reply.envelope, reader),
        body: readBody(reply),
      }));
    });
    const fail = (error?: ServiceError): void => {
      if (!this.#isClosed) this.#listener.failed(error);
    };
    return { call: call.on('error', fail).on('end', fail), envelopes };
  }

  #requestVote(wireRequest: object): void {
    const deadline = Date.now() + voteTimeoutMs;
    this.#client.requestVote(wireRequest, { deadline }, (error, reply) => {
      if (error !== null || reply === undefined || this.#isClosed) return;
      this.#listener.received(() => ({
        envelope: admitEnvelope(this.#admission, reply.envelope),
        body: { type: 'requestVoteReply' },
      }));
    });
  }
}

function writeOrDrop(
  { call, envelopes }: Stream,
  envelope: Message['envelope'],
  fields: object,
): void {
  if (call.writableLength < backlogMaxMessages)
    call.write({ envelope: envelopes.write(envelope), ...fields });
}
