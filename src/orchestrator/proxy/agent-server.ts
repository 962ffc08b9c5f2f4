import { once } from 'node:events';
import {
  createServer,
  type Server as HttpServer,
  type IncomingMessage,
  type ServerResponse,
} from 'node:http';
import {
  type AddressInfo,
  createServer as createListener,
  type Server,
  type Socket,
} from 'node:net';
import { type Duplex, Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { encodeAddress } from '../../common/addresses.ts';
import { formatUdpAddress } from '../../machines/services/instance.ts';
import type { AgentEndpoint } from '../../machines/services/node.ts';
import { checkListenHost } from '../../security/listen-check.ts';
import type { InstanceLogs } from '../logs/instance-logs.ts';
import { streamLogs } from '../logs/stream-logs.ts';
import { AgentGuard, type AgentSecurity } from './agent-guard.ts';
import { dial, dialUdp, protocolHeader, refusalHeader, unshiftHead } from './dial.ts';
import { pipeSockets } from './pipe-sockets.ts';
import type { Protocol } from './port-forwarders.ts';

export type AgentServerOptions = {
  readonly host: string;
  /** Address to listen on, if it differs from the advertised `host`. */
  readonly bindHost?: string;
  /** The first port to try. Defaults to any free port. */
  readonly port?: number | undefined;
  /** The previous agent's socket and endpoint. That agent accepts connections until `takeOver`. */
  readonly inherited?: { readonly fd: number; readonly endpoint: AgentEndpoint } | undefined;
  readonly security: AgentSecurity;
  readonly logs: InstanceLogs;
  /** Responds to another server's request for a volume. */
  readonly serveVolume?: (request: IncomingMessage, response: ServerResponse) => Promise<void>;
  /** Serves a session of `service exec`. `token` is undefined for an anonymous caller. */
  readonly serveExec?: (socket: Socket, token: string | undefined) => Promise<void>;
  /** Returns true if a local instance listens on the address. Tunnels may go nowhere else. */
  readonly isLocalInstance: (address: string) => boolean;
  /** Resolves the tunnel targets of service discovery. */
  readonly findTunnel?: (target: string, protocol: Protocol) => OpenTunnel | undefined;
};

/** Connects to the far end of a tunnel. */
export type OpenTunnel = () => Promise<Duplex>;

type Parts = {
  readonly listener: Server;
  readonly server: HttpServer;
  readonly guard: AgentGuard;
  readonly fd: number | undefined;
};

const connectionsMax = 10_000;
/** How many ports to try, so that several servers on one machine can share a configuration. */
const portAttemptsMax = 10;
/** Response header with the number of matching instances that have logs on this node. */
export const instanceCountHeader = 'x-instances';
/** The path and the `Upgrade` header of a session of `service exec`. */
export const execPath = '/exec';
export const execProtocol = 'gossip-raft-exec';

/**
 * The agent's HTTP server, which gives other members CONNECT tunnels to instances, and users logs
 * and commands. `AgentGuard` authenticates the callers.
 */
export class AgentServer {
  readonly endpoint: AgentEndpoint;
  readonly listener: Server;
  readonly #server: HttpServer;
  readonly #guard: AgentGuard;
  #inheritedFd: number | undefined;

  private constructor(endpoint: AgentEndpoint, { listener, server, guard, fd }: Parts) {
    this.endpoint = endpoint;
    this.listener = listener;
    this.#server = server;
    this.#guard = guard;
    this.#inheritedFd = fd;
  }

  /** Rejects if the server cannot listen on `host`. */
  static async start(options: AgentServerOptions): Promise<AgentServer> {
    const { host, bindHost = host, security, logs, inherited } = options;
    const listenHost = await checkListenHost(security.credentials.source, 'the agent', bindHost);
    const server = createServer();
    const guard = new AgentGuard(
      security,
      socket => server.emit('connection', socket),
      inherited?.endpoint.token,
    );
    const respond = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
      if (request.url?.startsWith('/volumes/'))
        return respondWithVolume(request, response, guard, options);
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
      const tunnel = guard.checkTunnel(request) ?? resolveTunnel(request, options);
      if (typeof tunnel === 'string')
        socket.end(`HTTP/1.1 403 Forbidden\r\n${refusalHeader}: ${tunnel}\r\n\r\n`).destroySoon();
      else serveTunnel(unshiftHead(socket, head), tunnel).catch(() => socket.destroy());
    });
    server.on('upgrade', (request: IncomingMessage, socket: Socket, head: Buffer) => {
      unshiftHead(socket, head).on('error', () => undefined);
      respondWithExec(request, guard, options).catch(() => socket.destroy());
    });
    // An HTTP server enforces its header and request timeouts only after this event.
    server.emit('listening');
    const listener = createListener({ allowHalfOpen: true, noDelay: true }, socket =>
      guard.accept(socket),
    );
    listener.maxConnections = connectionsMax;
    const parts = { listener, server, guard, fd: inherited?.fd };
    if (inherited !== undefined) return new AgentServer(inherited.endpoint, parts);
    await listen(listener, listenHost, options.port ?? 0).catch(error => {
      for (const resource of [guard, server]) resource.close();
      throw error;
    });
    const { port } = listener.address() as AddressInfo;
    const address = encodeAddress({ host, port });
    return new AgentServer({ address, token: guard.sharedToken }, parts);
  }

  get isReady(): boolean {
    return this.#guard.isReady;
  }

  /** Starts to accept connections on the inherited socket, if there is one. */
  takeOver(): void {
    if (this.#inheritedFd !== undefined) this.listener.listen({ fd: this.#inheritedFd });
    this.#inheritedFd = undefined;
  }

  /** Ends everything but the open tunnels. The guard still closes those of a revoked certificate. */
  drain(): void {
    this.listener.close();
    this.#server.closeAllConnections();
  }

  close(): void {
    for (const resource of [this.listener, this.#guard, this.#server]) resource.close();
  }
}

async function listen(listener: Server, host: string, firstPort: number): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      await once(listener.listen(firstPort + attempt - 1, host), 'listening');
      return;
    } catch (error) {
      const isInUse = (error as NodeJS.ErrnoException).code === 'EADDRINUSE';
      if (!isInUse || firstPort === 0 || attempt === portAttemptsMax) throw error;
    }
  }
}

/** Returns the function that opens the requested tunnel, or the reason to refuse it. */
function resolveTunnel(
  { url: address = '', headers }: IncomingMessage,
  { isLocalInstance, findTunnel }: AgentServerOptions,
): OpenTunnel | string {
  const protocol = headers[protocolHeader] === 'udp' ? 'udp' : 'tcp';
  const target = { address, agent: undefined };
  if (protocol === 'tcp' && isLocalInstance(address)) return () => dial(target);
  if (protocol === 'udp' && isLocalInstance(formatUdpAddress(address)))
    return () => dialUdp(target);
  return findTunnel?.(address, protocol) ?? 'no such instance';
}

async function serveTunnel(socket: Socket, open: OpenTunnel): Promise<void> {
  const instanceSocket = await open();
  // The guard may have closed the connection meanwhile.
  if (socket.destroyed) instanceSocket.destroy();
  socket.write('HTTP/1.1 200 OK\r\n\r\n');
  pipeSockets(socket, instanceSocket);
}

async function respondWithExec(
  request: IncomingMessage,
  guard: AgentGuard,
  { serveExec }: Pick<AgentServerOptions, 'serveExec'>,
): Promise<void> {
  const { socket, url, headers } = request;
  const refuse = ({ status, message }: { status: number; message: string }): void =>
    socket.end(`HTTP/1.1 ${status} Refused\r\nConnection: close\r\n\r\n${message}\n`).destroySoon();
  if (serveExec === undefined || url !== execPath || headers.upgrade !== execProtocol)
    return refuse({ status: 404, message: 'no such protocol' });
  const caller = await guard.checkExec(request);
  if ('status' in caller) return refuse(caller);
  socket.write(
    `HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${execProtocol}\r\n\r\n`,
  );
  await serveExec(socket, caller.token);
}

async function respondWithVolume(
  request: IncomingMessage,
  response: ServerResponse,
  guard: AgentGuard,
  { serveVolume }: Pick<AgentServerOptions, 'serveVolume'>,
): Promise<void> {
  const refusal = guard.checkVolume(request);
  if (refusal === undefined && serveVolume !== undefined) await serveVolume(request, response);
  else response.writeHead(403).end(`${refusal ?? 'this agent serves no volumes'}\n`);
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
    sinceMs: Number(getParam('sinceMs') ?? 0),
    untilMs: Number(getParam('untilMs') ?? Number.POSITIVE_INFINITY),
  });
  await pipeline(Readable.from(lines), response);
}
