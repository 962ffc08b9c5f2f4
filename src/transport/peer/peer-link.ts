import {
  type ClientDuplexStream,
  credentials,
  Metadata,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import type { PeerAddress } from '../../common/addresses.ts';
import type { ClusterId, NodeId } from '../../common/types.ts';
import type { Message } from '../../consensus/state/types.ts';
import type { Envelope__Output as WireEnvelope } from '../generated/gossipraft/Envelope.ts';
import type { ServerToServerClient } from '../generated/gossipraft/ServerToServer.ts';
import { addressOf, channelOptions } from '../grpc/channel-options.ts';
import { ServerToServer } from '../grpc/proto-definitions.ts';
import { knock } from '../grpc/tcp-probe.ts';
import { Assembly, wholeMaxBytes } from '../wire/chunks.ts';
import { writeEnvelope } from '../wire/gossip.ts';
import { readHeartbeatReply, readPullReply } from '../wire/messages.ts';
import { reasonOf } from '../wire/validate.ts';
import { admit, clusterIdKey, ForeignMessage, type Gatekeeper } from './cluster-id-check.ts';
import { HealWatch } from './reconnect-probe.ts';
import type { TransportListener } from './transport.ts';

/** Messages that may wait for a slow peer, of one kind; what comes beyond is dropped. */
const backlogMaxMessages = 64;
const retryDelayMs = 100;
/** A peer that refuses us will not change its mind at once. */
const refusedDelayMs = 5000;
const voteDeadlineMs = 2000;

type Stream = Pick<ClientDuplexStream<object, object>, 'write' | 'writableLength' | 'cancel'>;
type Streams = { heartbeat: Stream; pull: Stream; update: Stream };

/** Requests that have no answer are lost; an answer travels on the stream of its request. */
type Outgoing = Extract<
  Message['body'],
  { type: 'heartbeat' | 'requestVote' | 'pullEntries' | 'updatePosition' }
>;

export const isRequest = (body: Message['body']): body is Outgoing =>
  body.type === 'heartbeat' ||
  body.type === 'requestVote' ||
  body.type === 'pullEntries' ||
  body.type === 'updatePosition';

/**
 * The way to one peer: a long-lived stream for each kind of request, opened again whenever they
 * break. Entries come on a connection of their own, so that heartbeats never wait behind them. A
 * link that stays silent although we speak is torn down: after a cut, TCP alone would try again
 * only minutes later.
 */
export class PeerLink {
  /** Where it is to be found, and where it was before: it may not have moved yet. */
  #places: readonly PeerAddress[];
  #attempts = 0;
  readonly #gatekeeper: Gatekeeper;
  readonly #listener: TransportListener;
  readonly #silenceMs: number;
  readonly #healWatch: HealWatch;
  #client: ServerToServerClient | undefined;
  #pullClient: ServerToServerClient | undefined;
  #streams: Streams | undefined;
  #isConnected = false;
  #isClosed = false;
  #timer: NodeJS.Timeout | undefined;
  #watchdog: NodeJS.Timeout | undefined;

  constructor(
    peer: PeerAddress,
    gatekeeper: Gatekeeper,
    listener: TransportListener,
    silenceMs: number,
  ) {
    this.#places = [peer];
    this.#gatekeeper = gatekeeper;
    this.#listener = listener;
    this.#silenceMs = silenceMs;
    this.#healWatch = new HealWatch({
      place: () => this.#place,
      silentAfterMs: silenceMs / 5,
      healed: () => this.#broken(undefined),
    });
    this.#open();
  }

  get peer(): NodeId {
    return this.#place.id;
  }

  /** A connection that lives goes on; the next one tries the new address, then the one before. */
  moveTo(peer: PeerAddress): void {
    const [current] = this.#places;
    if (current === undefined || addressOf(current) === addressOf(peer)) return;
    this.#places = [peer, current];
    this.#attempts = 0;
  }

  get #place(): PeerAddress {
    return this.#places[this.#attempts % this.#places.length] as PeerAddress;
  }

  get isConnected(): boolean {
    return this.#isConnected;
  }

  send(envelope: Message['envelope'], body: Outgoing): void {
    const streams = this.#streams;
    if (streams === undefined || !this.#isConnected) return;
    const wire = writeEnvelope(envelope);
    if (body.type === 'requestVote') this.#requestVote({ envelope: wire });
    else if (body.type === 'heartbeat') {
      write(streams.heartbeat, { envelope: wire, probeMs: body.probeMs });
    } else if (body.type === 'pullEntries') {
      const { type: _, ...fields } = body;
      write(streams.pull, { envelope: wire, ...fields });
    } else write(streams.update, { envelope: wire, oneWay: body.isOneWay });
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#healWatch.stop();
    this.#tearDown();
  }

  #open(): void {
    const client = this.#connect();
    this.#client = client;
    const waiting = new Metadata({ waitForReady: true });
    const heartbeat = client.heartbeat(waiting);
    this.#follow(heartbeat, client, readHeartbeatReply);
    // The peer sends its headers at once, so that an idle stream is known to be open.
    heartbeat.once('metadata', () => {
      if (this.#client === client) this.#connected(client, heartbeat);
    });
    this.#guard();
  }

  #connect(): ServerToServerClient {
    return new ServerToServer(addressOf(this.#place), credentials.createInsecure(), channelOptions);
  }

  #connected(client: ServerToServerClient, heartbeat: Stream): void {
    this.#pullClient = this.#connect();
    const pull = this.#pullClient.pullEntries(new Metadata({ waitForReady: true }));
    const assembly = new Assembly({ usedBytes: 0, maxBytes: wholeMaxBytes });
    this.#follow(pull, client, reply => readPullReply(reply, assembly));
    const update = client.updatePosition();
    this.#follow(update, client, () => ({ type: 'updatePositionReply' }));
    this.#streams = { heartbeat, pull, update };
    this.#isConnected = true;
    this.#guard();
    this.#listener.connected(this.peer);
  }

  /** Any broken stream ends the whole connection: half a link would confuse both sides. */
  #follow<Reply extends { envelope: WireEnvelope | null }>(
    call: ClientDuplexStream<object, Reply>,
    client: ServerToServerClient,
    readBody: (reply: Reply) => Message['body'],
  ): void {
    const isOurs = (): boolean => this.#client === client;
    call.on('data', (reply: Reply) => {
      if (isOurs()) this.#receive(reply.envelope, () => readBody(reply));
    });
    call.on('error', (error: ServiceError) => {
      if (isOurs()) this.#broken(error);
    });
    call.on('end', () => {
      if (isOurs()) this.#broken(undefined);
    });
  }

  #broken(error: ServiceError | undefined): void {
    const isRefusal =
      error?.code === status.PERMISSION_DENIED || error?.code === status.INVALID_ARGUMENT;
    if (isRefusal) this.#refused(error);
    const wasConnected = this.#isConnected;
    this.#tearDown();
    if (this.#isClosed) return;
    // Who has moved is where it was last; the place before is asked when nobody is there.
    this.#attempts = wasConnected ? 0 : this.#attempts + 1;
    this.#timer ??= setTimeout(
      () => {
        this.#timer = undefined;
        this.#open();
        if (wasConnected) this.#seeWhetherItLives();
      },
      isRefusal ? refusedDelayMs : retryDelayMs,
    );
  }

  /** Nobody else says it: gRPC tries again and again, whatever the reason. */
  #seeWhetherItLives(): void {
    const [place = this.#place] = this.#places;
    const client = this.#client;
    void knock(place).then(found => {
      const isOurs = this.#client === client && !this.#isConnected;
      if (isOurs && found === 'refused') this.#listener.connectionRefused(this.peer);
    });
  }

  /** One of ours that does not know us any more, or a server of another cluster. */
  #refused({ details, metadata }: ServiceError): void {
    const [clusterId] = metadata.get(clusterIdKey);
    const own = this.#gatekeeper.cluster().clusterId;
    if (typeof clusterId !== 'string' || own === undefined || clusterId === own) {
      this.#listener.refused(`${this.peer} refuses us`, details);
    } else this.#foreign(clusterId as ClusterId);
  }

  #foreign(clusterId: ClusterId): void {
    const address = addressOf(this.#place);
    this.#listener.foreign({ server: this.peer, clusterId, address, isAnswer: true });
  }

  #tearDown(): void {
    clearTimeout(this.#watchdog);
    const wasConnected = this.#isConnected;
    const client = this.#client;
    this.#isConnected = false;
    this.#streams = undefined;
    this.#client = undefined;
    // Streams that are open end with the next ping, seconds later. To cancel them here, while the
    // library tells us that one has ended, has made Node.js 20 abort (`std::bad_alloc`).
    client?.close();
    this.#pullClient?.close();
    if (wasConnected) this.#listener.disconnected(this.peer);
  }

  /** Starts the time anew after which a silent link is given up. */
  #guard(): void {
    clearTimeout(this.#watchdog);
    this.#watchdog = setTimeout(() => this.#broken(undefined), this.#silenceMs);
  }

  #receive(envelope: WireEnvelope | null, readBody: () => Message['body']): void {
    this.#watchdog?.refresh();
    this.#healWatch.heard();
    try {
      this.#listener.received(admit(this.#gatekeeper, envelope, readBody));
    } catch (error) {
      const reason = reasonOf(error);
      if (error instanceof ForeignMessage) this.#foreign(error.clusterId);
      else this.#listener.refused(addressOf(this.#place), reason);
      this.#broken(undefined);
    }
  }

  #requestVote(wire: object): void {
    const deadline = Date.now() + voteDeadlineMs;
    const client = this.#client;
    client?.requestVote(wire, { deadline }, (error, reply) => {
      if (error !== null || reply === undefined || this.#client !== client) return;
      this.#receive(reply.envelope, () => ({ type: 'requestVoteReply' }));
    });
  }
}

function write(stream: Stream, message: object): void {
  if (stream.writableLength < backlogMaxMessages) stream.write(message);
}
