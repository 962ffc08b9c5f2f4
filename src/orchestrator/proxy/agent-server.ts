import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { encodeAddress } from '../../common/addresses.ts';
import { isSameSecret } from '../../common/platform/constant-time-equal.ts';
import type { AgentEndpoint } from '../../machines/services/node.ts';
import type { InstanceLogs } from '../logs/instance-logs.ts';
import { streamLogs } from '../logs/stream-logs.ts';
import { authHeaders, dial, withHead } from './dial.ts';
import { pipeSockets } from './pipe-sockets.ts';

export type AgentServerOptions = {
  readonly host: string;
  /** Address to listen on, if it differs from the advertised `host`. */
  readonly bindHost?: string;
  readonly logs: InstanceLogs;
  /** Returns true if a local instance listens on the address. Tunnels may go nowhere else. */
  readonly isLocalInstance: (address: string) => boolean;
};

const connectionsMax = 2000;
/** Response header with the number of matching instances that have logs on this node. */
export const countHeader = 'x-instances';

/**
 * The agent's HTTP server, which gives other members instance logs and CONNECT tunnels to
 * instances. Callers authenticate with a token that they read from the cluster.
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
    logs,
    isLocalInstance,
  }: AgentServerOptions): Promise<AgentServer> {
    const token = randomBytes(18).toString('base64url');
    const server = createServer((request, response) => {
      if (!isAuthorized(request, token)) response.writeHead(403).end();
      else serveLogs(request, response, logs).catch(() => response.destroy());
    });
    server.maxConnections = connectionsMax;
    server.on('connect', (request: IncomingMessage, socket: Socket, head: Buffer) => {
      socket.on('error', () => undefined);
      const address = request.url ?? '';
      if (isAuthorized(request, token) && isLocalInstance(address)) {
        serveTunnel(withHead(socket, head), address).catch(() => socket.destroy());
      } else socket.end('HTTP/1.1 403 Forbidden\r\n\r\n');
    });
    await once(server.listen(0, bindHost), 'listening');
    const { port } = server.address() as AddressInfo;
    return new AgentServer({ address: encodeAddress({ host, port }), token }, () => server.close());
  }

  close(): void {
    this.#close();
  }
}

const isAuthorized = ({ headers }: IncomingMessage, token: string): boolean =>
  isSameSecret(headers.authorization ?? '', authHeaders({ address: '', token }).authorization);

async function serveTunnel(socket: Socket, address: string): Promise<void> {
  const instance = await dial({ address, door: undefined });
  socket.write('HTTP/1.1 200 OK\r\n\r\n');
  pipeSockets(socket, instance);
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
  const follows = getParam('follow') !== undefined;
  response.writeHead(200, { [countHeader]: logs.find(selector).length }).flushHeaders();
  const lines = streamLogs(logs, selector, { tail: Number(getParam('tail') ?? 0), follows });
  await pipeline(Readable.from(lines), response);
}
