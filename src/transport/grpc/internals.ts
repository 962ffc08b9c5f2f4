import type { Http2Server, Http2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import type { ChannelCredentials, Server, ServerInterceptingCall } from '@grpc/grpc-js';

/*
 * The private members of the pinned grpc-js and of Node.js that we use, because they hide their sockets,
 * streams and buffers. With a version that lacks those of the server, calls still work, without the
 * limits that need them.
 */

export type BaseCall = Pick<ServerInterceptingCall, 'getConnectionInfo' | 'sendMessage'> & {
  readonly stream: Http2Stream;
  readonly decoder: {
    readonly readMessageSize: number;
    readonly readMessageRemaining: number;
    /** Each message gets a new array. */
    readonly readPartialMessage: readonly Buffer[];
  };
  /** Encodes a reply, with the five bytes of its frame header. */
  serializeMessage?(message: unknown): Buffer;
  /** Decodes a complete message. The stream stays paused until that is done. */
  decompressAndMaybePush(entry: { readonly compressedMessage: Buffer }): Promise<void>;
};

type ServerInternals = {
  readonly commonServerOptions: object;
  createHttp2Server(...parameters: unknown[]): Http2Server;
};

/** Unwraps the call of a handler or an interceptor. Returns undefined if it has no socket. */
export function findBaseCall(call: object): BaseCall | undefined {
  const found = call as Partial<BaseCall> & { call?: object; nextCall?: object };
  const inner = found.call ?? found.nextCall;
  if (inner !== undefined) return findBaseCall(inner);
  const { readMessageSize, readMessageRemaining, readPartialMessage } = found.decoder ?? {};
  const hasDecoder = ![readMessageSize, readMessageRemaining, readPartialMessage].includes(
    undefined,
  );
  return hasDecoder && found.stream && found.decompressAndMaybePush
    ? (call as BaseCall)
    : undefined;
}

/** The wrappers between a client's stream and its HTTP/2 stream. */
type ClientCallLayer = {
  readonly call?: ClientCallLayer;
  readonly nextCall?: ClientCallLayer;
  readonly child?: ClientCallLayer;
  readonly underlyingCalls?: readonly ClientCallLayer[];
  readonly decoder?: Partial<BaseCall['decoder']>;
};

/** Returns how many bytes a client's stream lacks of the message that is arriving, or 0 if none is. */
export function countMissingBytes(call: object | undefined): number {
  const layer: ClientCallLayer = call ?? {};
  const inner = layer.call ?? layer.nextCall ?? layer.child ?? layer.underlyingCalls?.at(-1);
  return layer.decoder?.readMessageRemaining ?? (inner ? countMissingBytes(inner) : 0);
}

export function findServerInternals(server: Server): ServerInternals | undefined {
  const found = server as unknown as Partial<ServerInternals>;
  return found.commonServerOptions && found.createHttp2Server && (found as ServerInternals);
}

type SocketHandle = { readonly bytesWritten?: number; readonly writeQueueSize?: number };

/**
 * Returns how many bytes the kernel has accepted, and whether more wait for room. The socket's own
 * counters miss the writes of HTTP/2, which go straight to its handle.
 */
export function readSendProgress(socket: Socket): { acceptedBytes: number; isBacklogged: boolean } {
  const { bytesWritten = 0, writeQueueSize = 0 } =
    (socket as { _handle?: SocketHandle | null })._handle ?? {};
  return { acceptedBytes: bytesWritten - writeQueueSize, isBacklogged: writeQueueSize > 0 };
}

/** Supervises the connection attempts of one subchannel. */
export type ConnectionHooks = {
  /** Receives each socket that grpc-js has opened. `secure` runs the TLS handshake, if there is one. */
  connect<Result>(socket: Socket, secure: (socket: Socket) => Promise<Result>): Promise<Result>;
  /** Runs when the channel closes. `connect` is not called afterwards. */
  close(): void;
};

/** Hooks into the channels that use `credentials`. The hooks that are added last see a socket first. */
export function hookConnections(
  credentials: ChannelCredentials,
  createHooks: () => ConnectionHooks,
): void {
  const createConnector = credentials._createSecureConnector.bind(credentials);
  credentials._createSecureConnector = (...settings) => {
    const [connector, hooks] = [createConnector(...settings), createHooks()];
    let isDestroyed = false;
    return {
      waitForReady: () => connector.waitForReady(),
      getCallCredentials: () => connector.getCallCredentials(),
      connect(socket) {
        if (!isDestroyed) return hooks.connect(socket, next => connector.connect(next));
        socket.destroy();
        return Promise.reject(new Error('the channel was closed'));
      },
      destroy() {
        isDestroyed = true;
        connector.destroy();
        hooks.close();
      },
    };
  };
}
