import type { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { setTimeout as wait } from 'node:timers/promises';
import type { Endpoint } from '../../common/addresses.ts';
import { openDatagramStream } from '../proxy/datagram-stream.ts';
import { openSocket } from '../proxy/open-socket.ts';
import { PortForwarders, type Protocol } from '../proxy/port-forwarders.ts';
import {
  type RelayRequest,
  type RelayRoute,
  type RelayTarget,
  readLine,
} from './relay-protocol.ts';

const reconnectDelayMs = 200;

/**
 * Stands in for one service on one server: listens on the service's ports and forwards to its
 * instances. The last routing table stays in use while the agent is away. Runs until `signal` aborts.
 */
export async function runRelay(socketPath: string, signal?: AbortSignal): Promise<void> {
  const openTunnel = async ({ address }: RelayTarget, protocol: Protocol): Promise<Socket> => {
    const socket = await sendRequest(socketPath, { type: 'tunnel', address, protocol });
    await readLine(socket);
    return socket;
  };
  const forwarders = new PortForwarders<RelayTarget>({
    tcp: target =>
      target.node === undefined ? openSocket(toEndpoint(target)) : openTunnel(target, 'tcp'),
    udp: target =>
      target.node === undefined
        ? openDatagramStream(toEndpoint(target))
        : openTunnel(target, 'udp'),
  });
  while (signal?.aborted !== true) {
    await followRoutes(socketPath, forwarders).catch(() => undefined);
    await wait(reconnectDelayMs);
  }
  forwarders.close();
}

async function followRoutes(path: string, forwarders: PortForwarders<RelayTarget>): Promise<void> {
  const socket = await sendRequest(path, { type: 'routes' });
  try {
    for await (const line of createInterface({ input: socket })) {
      forwarders.setRoutes(JSON.parse(line) as RelayRoute[]);
      // Let the new ports bind before confirming.
      await wait(0);
      socket.write('\n');
    }
  } finally {
    socket.destroy();
  }
}

async function sendRequest(path: string, request: RelayRequest): Promise<Socket> {
  const socket = await openSocket({ path });
  socket.on('error', () => undefined).write(`${JSON.stringify(request)}\n`);
  return socket;
}

function toEndpoint({ address }: RelayTarget): Endpoint {
  const [host = '', port] = address.split(':');
  return { host, port: Number(port) };
}
