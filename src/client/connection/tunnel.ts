import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type {
  ChannelCredentials,
  ChannelInterface,
  ClientDuplexStream,
  ClientOptions,
  Metadata,
} from '@grpc/grpc-js';
import type { Endpoint } from '../../common/addresses.ts';
import type { ClientToServerClient } from '../../transport/generated/gossipraft/ClientToServer.ts';
import type { RelayReply__Output as RelayReply } from '../../transport/generated/gossipraft/RelayReply.ts';
import type { RelayRequest } from '../../transport/generated/gossipraft/RelayRequest.ts';
import { toChannelTarget } from '../../transport/grpc/channel-target.ts';
import { type DialCredentials, prepareChannel } from '../../transport/grpc/dialer.ts';
import { hookConnections } from '../../transport/grpc/internals.ts';
import { ClientToServer } from '../../transport/grpc/proto-definitions.ts';
import type { NamedCluster } from './cluster-identity.ts';

/*
 * A channel can run inside a Relay call to another member. It is still one connection from the client
 * to its server, with its own TLS, so every call keeps its caller, its deadline and its retry rules.
 */

export type ServerEndpoint = Endpoint & { readonly id: string };

/** The members that relay a connection, from the client on. Empty for a direct one. */
export type Relays = readonly ServerEndpoint[];

/** Replaces sockets, TLS and relays, as the simulator does. */
export type ChannelFactory = (target: ServerEndpoint, relays: Relays) => ChannelInterface;

export type ChannelAccess = {
  readonly createChannel?: ChannelFactory | undefined;
  readonly dial: DialCredentials | undefined;
  readonly getCluster: () => NamedCluster;
  readonly createMetadata: () => Metadata;
  /** Receives the reason for which a relay has refused a connection. */
  readonly onRelayRefusal?: (reason: string) => void;
};

const chunkMaxBytes = 64 * 1024;

/** Opens a channel to a server, through the relays if there are any. */
export function openChannel(
  target: ServerEndpoint,
  relays: Relays,
  access: ChannelAccess,
  extraOptions?: ClientOptions,
): { readonly client: ClientToServerClient; readonly credentials: ChannelCredentials } {
  const [credentials, options] = prepareChannel(target.id, access.dial);
  const lastRelay = relays.at(-1);
  if (lastRelay !== undefined)
    replaceSockets(credentials, () => {
      const { client } = openChannel(lastRelay, relays.slice(0, -1), access);
      return new Tunnel(client, { via: lastRelay.id, to: target.id }, access);
    });
  const client = new ClientToServer(toChannelTarget(relays[0] ?? target), credentials, {
    ...options,
    ...extraOptions,
    ...(access.createChannel && { channelOverride: access.createChannel(target, relays) }),
  });
  return { client, credentials };
}

/** grpc-js always opens a socket itself. It goes to the first relay, and is discarded here. */
function replaceSockets(credentials: ChannelCredentials, open: () => Tunnel): void {
  hookConnections(credentials, () => {
    let tunnel: Tunnel | undefined;
    return {
      connect(socket, secure) {
        socket.destroy();
        tunnel?.destroy();
        tunnel = open();
        return secure(tunnel as Duplex as Socket);
      },
      // A graceful close would wait for ever if the path is cut, and keep the process alive.
      close: () => tunnel?.destroy(),
    };
  });
}

type Hop = { readonly via: string; readonly to: string };

/** One Relay call, as a socket. It owns the channel to its relay. */
class Tunnel extends Duplex {
  bytesRead = 0;
  readonly #relay: ClientToServerClient;
  readonly #call: ClientDuplexStream<RelayRequest, RelayReply>;
  readonly #address: RelayRequest;

  constructor(relay: ClientToServerClient, { via, to }: Hop, access: ChannelAccess) {
    super();
    this.#relay = relay;
    this.#address = { ...access.getCluster(), to };
    this.#call = relay.relay(access.createMetadata());
    this.#call.on('data', ({ data, refused }: RelayReply) => {
      this.bytesRead += data.length;
      // The relay ends the call after a refusal.
      if (refused) access.onRelayRefusal?.(`${via} refused to relay to ${to}: ${refused.detail}`);
      else if (!this.push(data)) this.#call.pause();
    });
    for (const event of ['error', 'end']) this.#call.on(event, () => this.destroy());
    this.on('error', () => undefined);
  }

  unref(): this {
    return this;
  }

  override _read(): void {
    this.#call.resume();
  }

  override _writev(chunks: { chunk: Buffer }[], done: () => void): void {
    const bytes = Buffer.concat(chunks.map(({ chunk }) => chunk));
    let hasRoom = true;
    for (let offset = 0; offset < bytes.length; offset += chunkMaxBytes)
      hasRoom = this.#call.write({
        ...this.#address,
        data: bytes.subarray(offset, offset + chunkMaxBytes),
      });
    if (hasRoom) done();
    else this.#call.once('drain', done);
  }

  override _final(done: () => void): void {
    this.#call.end();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#call.cancel();
    this.#relay.close();
    done(error);
  }
}
