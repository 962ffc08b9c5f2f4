import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { type WebSocket, WebSocketServer } from 'ws';
import { socketMethod, socketPath, socketProtocol } from '../../api/core/call-frames.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { sharedRequestMaxBytes } from '../../api/core/shared-calls.ts';
import { ReadPacer } from '../../common/scheduling/read-pacer.ts';
import { onShutdown } from '../http/guards/upgrades.ts';
import { bindHandler, type Route } from '../http/route.ts';
import { CallConnection, type FrameSocket } from './call-connection.ts';
import type { RunCalls } from './run-calls.ts';

/** The longest header of a WebSocket message (RFC 6455 §5.2). */
const messageHeaderMaxBytes = 14;

const serverOptions = {
  noServer: true,
  clientTracking: false,
  maxPayload: sharedRequestMaxBytes,
  // Each part of a message costs an object, which the buffer budget does not count.
  maxFragments: 256,
  maxBufferedChunks: 1024,
  /** How long a client may take to answer the closing of its socket. */
  closeTimeout: 1000,
  handleProtocols: () => socketProtocol,
};

/**
 * Creates the route that opens the SDK's socket. It serves only upgrades, which pass the checks of
 * any request.
 */
export function createSocketRoute(runCalls: RunCalls): Route {
  const server = new WebSocketServer(serverOptions);
  const key = `${socketMethod} ${socketPath}` as const;
  // A caller without a valid token must not be able to start many calls at once.
  return bindHandler(key, { permission: 'authenticated' }, (ctx, context) => {
    const { req } = ctx;
    if (!req.headers['sec-websocket-protocol']?.split(/ *, */).includes(socketProtocol)) {
      throw new RequestProblem(
        'badParameter',
        `this gateway's socket has the subprotocol ${socketProtocol}`,
        'The socket is for the SDK. Other clients can use POST /v1/calls.',
      );
    }
    const { timeout: idleTimeoutMs = 0 } = req.socket;
    ctx.respond = false;
    // `ws` responds itself, also to a malformed handshake.
    ctx.status = 400;
    // `ws` accepts no other method.
    const handshake = { method: 'GET', headers: req.headers } as IncomingMessage;
    server.handleUpgrade(handshake, req.socket, Buffer.alloc(0), webSocket => {
      ctx.status = 101;
      req.socket.setTimeout(idleTimeoutMs);
      const connection = attach(
        webSocket,
        req.socket,
        socket => new CallConnection(socket, ctx, context, runCalls),
      );
      onShutdown(req, () => connection.drain('it is shutting down'));
    });
  });
}

/** Passes the socket's data to a new connection, in turns with other sockets and uploads. */
function attach(
  webSocket: WebSocket,
  socket: Socket,
  connect: (socket: FrameSocket) => CallConnection,
): CallConnection {
  const pausedBy = new Set<string>();
  const createFlow = (name: string) => ({
    pause: () => pausedBy.add(name) && webSocket.pause(),
    resume: () => pausedBy.delete(name) && pausedBy.size === 0 && webSocket.resume(),
  });
  const pacer = new ReadPacer(createFlow('pacer'), 'sockets');
  const connection = connect({
    send: (frame, onFlushed) => webSocket.send(frame, onFlushed),
    close: (code, reason) =>
      webSocket.readyState === webSocket.OPEN && webSocket.close(code, reason),
    ...createFlow('connection'),
  });
  let partialBytes = 0;
  // `ws` closes the socket after an error.
  webSocket.on('error', () => undefined);
  webSocket.on('message', (frame: Buffer) => {
    partialBytes -= frame.length + messageHeaderMaxBytes;
    connection.countPartialFrame(0);
    connection.receive(frame);
  });
  // The listener of `ws` has run first, and has emitted the messages that this chunk completes.
  let previousBytes = 0;
  socket.on('data', ({ length }: Buffer) => {
    const maxBytes = partialBytes < previousBytes ? length : sharedRequestMaxBytes;
    partialBytes = Math.max(0, Math.min(partialBytes + length, maxBytes));
    previousBytes = partialBytes;
    connection.countPartialFrame(partialBytes);
    pacer.count(length);
  });
  return connection;
}
