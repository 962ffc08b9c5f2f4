import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { addressText } from '../../common/addresses.ts';
import { isSameSecret } from '../../common/platform/constant-time-equal.ts';
import type { NodeDoor } from '../../machines/services/node.ts';
import type { InstanceOutputs } from '../logs/instance-logs.ts';
import { tellOutputs } from '../logs/stream-logs.ts';
import { headersFor, openWay, withHead } from './dial.ts';
import { joinSockets } from './pipe-sockets.ts';

export type AgentServerOptions = {
  readonly host: string;
  readonly outputs: InstanceOutputs;
  /** Returns true if a local instance listens on the address. Tunnels may go nowhere else. */
  readonly isOurs: (address: string) => boolean;
};

const connectionsMax = 2000;
/** Response header with the number of matching instances that have logs on this node. */
export const countHeader = 'x-instances';

/**
 * The agent's HTTP server, which gives other members instance logs and CONNECT tunnels to
 * instances. Callers authenticate with a token that they read from the cluster.
 */
export class AgentServer {
  readonly door: NodeDoor;
  readonly #close: () => void;

  private constructor(door: NodeDoor, close: () => void) {
    this.door = door;
    this.#close = close;
  }

  /** Rejects if the server cannot listen on `host`. */
  static async start({ host, outputs, isOurs }: AgentServerOptions): Promise<AgentServer> {
    const token = randomBytes(18).toString('base64url');
    const server = createServer((request, response) => {
      if (!isMember(request, token)) response.writeHead(403).end();
      else answer(request, response, outputs).catch(() => response.destroy());
    });
    server.maxConnections = connectionsMax;
    server.on('connect', (request: IncomingMessage, socket: Socket, head: Buffer) => {
      socket.on('error', () => undefined);
      const address = request.url ?? '';
      if (isMember(request, token) && isOurs(address)) {
        passOn(withHead(socket, head), address).catch(() => socket.destroy());
      } else socket.end('HTTP/1.1 403 Forbidden\r\n\r\n');
    });
    await once(server.listen(0, host), 'listening');
    const { port } = server.address() as AddressInfo;
    return new AgentServer({ address: addressText({ host, port }), token }, () => server.close());
  }

  close(): void {
    this.#close();
  }
}

const isMember = ({ headers }: IncomingMessage, token: string): boolean =>
  isSameSecret(headers.authorization ?? '', headersFor({ address: '', token }).authorization);

async function passOn(socket: Socket, address: string): Promise<void> {
  const instance = await openWay({ address, door: undefined });
  socket.write('HTTP/1.1 200 OK\r\n\r\n');
  joinSockets(socket, instance);
}

async function answer(
  { url = '' }: IncomingMessage,
  response: ServerResponse,
  outputs: InstanceOutputs,
): Promise<void> {
  const { searchParams } = new URL(url, 'http://agent');
  const textOf = (name: string): string | undefined => searchParams.get(name) ?? undefined;
  const choice = {
    deployment: textOf('deployment') ?? '',
    service: textOf('service'),
    instance: textOf('instance'),
  };
  const follows = textOf('follow') !== undefined;
  response.writeHead(200, { [countHeader]: outputs.find(choice).length }).flushHeaders();
  const told = tellOutputs(outputs, choice, { tail: Number(textOf('tail') ?? 0), follows });
  await pipeline(Readable.from(told), response);
}
