import { once } from 'node:events';
import { type ClientRequest, type IncomingMessage, request } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { isLoopback, parseAddress } from '../../common/addresses.ts';
import type { CredentialStore } from '../../security/credential-store.ts';
import { buildAgentRequestOptions, type RemoteAgent } from './agent-request.ts';
import { openDatagramStream } from './datagram-stream.ts';
import { openSocket } from './open-socket.ts';
import type { Protocol } from './port-forwarders.ts';

/** An instance address to which connections can be proxied. */
export type ProxyTarget = {
  /** The address as seen from the instance's own machine. */
  readonly address: string;
  /** Endpoint of the agent that runs the instance, or undefined if the instance is on this node. */
  readonly agent: TunnelAgent | undefined;
};

/** A remote agent, and the credentials to present to it. */
export type TunnelAgent = RemoteAgent & {
  readonly credentials?: Pick<CredentialStore, 'current'> | undefined;
};

/** Response header with the reason why a tunnel was refused. */
export const refusalHeader = 'x-refusal';

/** Request header that is `udp` if a tunnel carries datagrams. */
export const protocolHeader = 'x-protocol';

const connectTimeoutMs = 2000;

/** Connects to an instance, directly or through its agent. Rejects on failure or timeout. */
export async function dial({ address, agent }: ProxyTarget): Promise<Socket> {
  return isRemote(agent) ? openTunnel(address, agent) : openSocket(parseAddress(address));
}

/** Opens a datagram stream to an instance's UDP port, directly or through its agent. */
export async function dialUdp({ address, agent }: ProxyTarget): Promise<Duplex> {
  return isRemote(agent)
    ? openTunnel(address, agent, 'udp')
    : openDatagramStream(parseAddress(address));
}

const isRemote = (agent: TunnelAgent | undefined): agent is TunnelAgent =>
  agent !== undefined && !isLoopback(parseAddress(agent.address).host);

/** Tunnels through the remote agent, because instances listen only on their machine's loopback. */
export async function openTunnel(
  address: string,
  agent: TunnelAgent,
  protocol: Protocol = 'tcp',
): Promise<Socket> {
  const options = buildAgentRequestOptions(agent, agent.credentials?.current, {
    allowHalfOpen: true,
  });
  const connectRequest = request({ ...options, method: 'CONNECT', path: address });
  if (protocol === 'udp') connectRequest.setHeader(protocolHeader, protocol);
  const [{ statusCode, headers }, socket, head] = await sendConnect(connectRequest);
  if (statusCode === 200) return unshiftHead(socket, head);
  socket.destroy();
  const reason = headers[refusalHeader] ?? `HTTP ${statusCode}`;
  throw new Error(`the agent at ${agent.address} refused a tunnel to ${address}: ${reason}`);
}

async function sendConnect(
  connectRequest: ClientRequest,
): Promise<[IncomingMessage, Socket, Buffer]> {
  try {
    const response = once(connectRequest, 'connect', {
      signal: AbortSignal.timeout(connectTimeoutMs),
    });
    connectRequest.end();
    return (await response) as [IncomingMessage, Socket, Buffer];
  } catch (error) {
    connectRequest.on('error', () => undefined).destroy();
    throw error;
  }
}

/** Pushes bytes that arrived together with the HTTP headers back onto the socket. */
export function unshiftHead(socket: Socket, head: Buffer): Socket {
  if (head.length > 0) socket.unshift(head);
  return socket;
}
