import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';
import { parseAddress } from '../../common/addresses.ts';
import { lookup } from '../../common/dns/lookup.ts';

const connectTimeoutMs = 1000;
const probedAddressesMax = 16;
/**
 * How long a connection to a container must stay open. Some engines proxy ports: they accept every
 * connection and close it if the container is not listening.
 */
export const connectionHoldMs = 100;

/** Resolves with '' if a connection opens and stays open for `holdMs`, or else with the reason. */
export async function probeTcp(address: string, holdMs: number): Promise<string> {
  const socket = connect({ ...parseAddress(address), timeout: connectTimeoutMs, lookup });
  const rejectOn = async (event: string, message: string): Promise<never> => {
    await once(socket, event);
    throw new Error(message);
  };
  const closeRejection = rejectOn('close', 'the connection was closed immediately');
  closeRejection.catch(() => undefined);
  try {
    await Promise.race([once(socket, 'connect'), rejectOn('timeout', 'the connection timed out')]);
    if (holdMs > 0) await Promise.race([wait(holdMs), once(socket, 'data'), closeRejection]);
    return '';
  } catch (error) {
    return `${address}: ${(error as Error).message}`;
  } finally {
    closeGracefully(socket);
  }
}

/** Resolves with '' as soon as one of the first addresses accepts, or else with the first reason. */
export async function probeAny(
  addresses: readonly { readonly address: string }[],
  holdMs: number,
): Promise<string> {
  let firstProblem = '';
  for (const { address } of addresses.slice(0, probedAddressesMax)) {
    const problem = await probeTcp(address, holdMs);
    if (problem === '') return '';
    firstProblem ||= problem;
  }
  return firstProblem;
}

/** Closes gracefully. Closing with unread data sends a reset, which crashes some servers. */
function closeGracefully(socket: Socket): void {
  socket.on('error', () => undefined);
  socket.setTimeout(connectTimeoutMs, () => socket.destroy());
  socket.resume().end();
}
