import { once } from 'node:events';
import { type ClientRequest, type IncomingMessage, request } from 'node:http';
import { connect, type Socket } from 'node:net';
import { isLoopback, parseAddress } from '../../common/addresses.ts';
import type { NodeDoor } from '../../machines/services/node.ts';

/** Where an instance listens. */
export type Target = {
  /** As programs of its own machine reach it. */
  readonly address: string;
  /** Of the agent that runs it; undefined: it is our own. */
  readonly door: NodeDoor | undefined;
};

const connectMaxMs = 2000;

/** A connection to an instance, wherever it runs. Rejects when there is none in time. */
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

/** Instances listen on the loopback of their machine: the agent there passes it on. */
async function openTunnel(address: string, door: NodeDoor): Promise<Socket> {
  const { host, port } = parseAddress(door.address);
  const asking = request({
    ...{ host, port, method: 'CONNECT', path: address, headers: headersFor(door) },
    createConnection: () => connect({ host, port, allowHalfOpen: true }),
  });
  const [{ statusCode }, socket, head] = await answerTo(asking);
  if (statusCode === 200) return withHead(socket, head);
  socket.destroy();
  throw new Error(`${door.address} does not pass on to ${address}`);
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

/** What came right behind the headers is the first that is read of it. */
export function withHead(socket: Socket, head: Buffer): Socket {
  if (head.length > 0) socket.unshift(head);
  return socket;
}
