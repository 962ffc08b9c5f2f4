import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { type AddressInfo, createServer as createListener, type Socket } from 'node:net';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { encodeAddress } from '../../common/addresses.ts';
import type { AgentEndpoint } from '../../machines/services/node.ts';
import type { InstanceLogs } from '../logs/instance-logs.ts';
import { streamLogs } from '../logs/stream-logs.ts';
import { AgentGuard, type AgentSecurity } from './agent-guard.ts';
import { dial, refusalHeader, unshiftHead } from './dial.ts';
import { pipeSockets } from './pipe-sockets.ts';

export type AgentServerOptions = {
  readonly host: string;
  /** Address to listen on, if it differs from the advertised `host`. */
  readonly bindHost?: string;
  readonly security: AgentSecurity;
  readonly logs: InstanceLogs;
  /** Returns true if a local instance listens on the address. Tunnels may go nowhere else. */
  readonly isLocalInstance: (address: string) => boolean;
};

const connectionsMax = 2000;
/** Response header with the number of matching instances that have logs on this node. */
export const instanceCountHeader = 'x-instances';

/**
 * The agent's HTTP server, which gives other members instance logs and CONNECT tunnels to
 * instances. `AgentGuard` authenticates the callers.
 */
export class AgentServer {
  readonly endpoint: AgentEndpoint;
  readonly #close: () => void;

  private constructor(endpoint: AgentEndpoint, close: () => void) {
    this.endpoint = endpoint;
    this.#close = close;
  }

  /** Rejects if the server cannot listen on `host`. */
  static async start({
    host,
    bindHost = host,
    security,
    logs,
    isLocalInstance,
  }: AgentServerOptions): Promise<AgentServer> {
    const server = createServer();
    const guard = new AgentGuard(security, socket => server.emit('connection', socket));
    const respond = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
      const refusal = await guard.checkLogs(request, response);
      if (refusal === undefined) return serveLogs(request, response, logs);
      if (refusal.status === 401) response.setHeader('www-authenticate', 'Bearer');
      response.writeHead(refusal.status).end(`${refusal.message}\n`);
    };
    server.on('request', (request, response) => {
      respond(request, response).catch(() => response.destroy());
    });
    server.on('connect', (request: IncomingMessage, socket: Socket, head: Buffer) => {
      socket.on('error', () => undefined);
      const address = request.url ?? '';
      const refusalReason =
        guard.checkTunnel(request) ?? (isLocalInstance(address) ? undefined : 'no such instance');
      if (refusalReason === undefined) {
        serveTunnel(unshiftHead(socket, head), address).catch(() => socket.destroy());
      } else
        socket
          .end(`HTTP/1.1 403 Forbidden\r\n${refusalHeader}: ${refusalReason}\r\n\r\n`)
          .destroySoon();
    });
    // An HTTP server enforces its header and request timeouts only after this event.
    server.emit('listening');
    const listener = createListener({ allowHalfOpen: true, noDelay: true }, socket =>
      guard.accept(socket),
    );
    listener.maxConnections = connectionsMax;
    const close = (): void => {
      for (const resource of [listener, guard, server]) resource.close();
    };
    await once(listener.listen(0, bindHost), 'listening').catch(error => {
      close();
      throw error;
    });
    const { port } = listener.address() as AddressInfo;
    const address = encodeAddress({ host, port });
    return new AgentServer({ address, token: guard.sharedToken }, close);
  }

  close(): void {
    this.#close();
  }
}

async function serveTunnel(socket: Socket, address: string): Promise<void> {
  const instanceSocket = await dial({ address, door: undefined });
  // The guard may have closed the connection meanwhile.
  if (socket.destroyed) instanceSocket.destroy();
  socket.write('HTTP/1.1 200 OK\r\n\r\n');
  pipeSockets(socket, instanceSocket);
}

async function serveLogs(
  { url = '' }: IncomingMessage,
  response: ServerResponse,
  logs: InstanceLogs,
): Promise<void> {
  const { searchParams } = new URL(url, 'http://agent');
  const getParam = (name: string): string | undefined => searchParams.get(name) ?? undefined;
  const selector = {
    deployment: getParam('deployment') ?? '',
    service: getParam('service'),
    instance: getParam('instance'),
  };
  const shouldFollow = getParam('follow') !== undefined;
  response.writeHead(200, { [instanceCountHeader]: logs.find(selector).length }).flushHeaders();
  const lines = streamLogs(logs, selector, {
    tail: Number(getParam('tail') ?? 0),
    follows: shouldFollow,
  });
  await pipeline(Readable.from(lines), response);
}
