import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import type { Endpoint } from '../../common/addresses.ts';
import { lookup } from '../../common/dns/lookup.ts';

const connectTimeoutMs = 2000;

/** Opens a TCP or Unix socket that supports half-close. Rejects on failure or timeout. */
export async function openSocket(address: Endpoint | { readonly path: string }): Promise<Socket> {
  const socket = connect({ ...address, allowHalfOpen: true, lookup });
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(connectTimeoutMs) });
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}
