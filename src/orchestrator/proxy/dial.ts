import { once } from 'node:events';
import { type ClientRequest, type IncomingMessage, request } from 'node:http';
import { connect, type Socket } from 'node:net';
import { isLoopback, parseAddress } from '../../common/addresses.ts';
import type { NodeDoor } from '../../machines/services/node.ts';

/** An instance address to which connections can be proxied. */
export type Target = {
  /** The address as seen from the instance's own machine. */
  readonly address: string;
  /** Endpoint of the agent that runs the instance, or undefined if the instance is on this node. */
  readonly door: NodeDoor | undefined;
};

const connectMaxMs = 2000;

/** Connects to an instance, directly or through its agent. Rejects on failure or timeout. */
export async function openWay({ address, door }: Target): Promise<Socket> {
  const isHere = door === undefined || isLoopback(parseAddress(door.address).host);
  return isHere ? openSocket(address) : openTunnel(address, door);
}

async function openSocket(address: string): Promise<Socket> {
  const socket = connect({ ...parseAddress(address), allowHalfOpen: true });
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(connectMaxMs) });
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

/** Tunnels through the remote agent, because instances listen only on their machine's loopback. */
async function openTunnel(address: string, door: NodeDoor): Promise<Socket> {
  const { host, port } = parseAddress(door.address);
  const asking = request({
    ...{ host, port, method: 'CONNECT', path: address, headers: headersFor(door) },
    createConnection: () => connect({ host, port, allowHalfOpen: true }),
  });
  const [{ statusCode }, socket, head] = await answerTo(asking);
  if (statusCode === 200) return withHead(socket, head);
  socket.destroy();
  throw new Error(`the agent at ${door.address} refused a tunnel to ${address}`);
}

async function answerTo(asking: ClientRequest): Promise<[IncomingMessage, Socket, Buffer]> {
  try {
    const answered = once(asking, 'connect', { signal: AbortSignal.timeout(connectMaxMs) });
    asking.end();
    return (await answered) as [IncomingMessage, Socket, Buffer];
  } catch (error) {
    asking.on('error', () => undefined).destroy();
    throw error;
  }
}

export const headersFor = ({ token }: NodeDoor) => ({ authorization: `Bearer ${token}` });

/** Pushes bytes that arrived together with the HTTP headers back onto the socket. */
export function withHead(socket: Socket, head: Buffer): Socket {
  if (head.length > 0) socket.unshift(head);
  return socket;
}
