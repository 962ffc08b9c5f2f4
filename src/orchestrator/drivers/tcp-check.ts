import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';
import { parseAddress } from '../../common/addresses.ts';

const connectMaxMs = 1000;
/**
 * Some engines listen for a container themselves: they take every connection, and end it when
 * nobody is behind it.
 */
export const connectionLastsMs = 100;

/** Resolves with '' when somebody listens there, and stays for so long, else with what is wrong. */
export async function takesConnection(address: string, lastsMs: number): Promise<string> {
  const socket = connect({ ...parseAddress(address), timeout: connectMaxMs });
  const refuse = async (event: string, message: string): Promise<never> => {
    await once(socket, event);
    throw new Error(message);
  };
  const closed = refuse('close', 'it ends each connection at once');
  closed.catch(() => undefined);
  try {
    await Promise.race([once(socket, 'connect'), refuse('timeout', 'it takes no connection')]);
    if (lastsMs > 0) await Promise.race([wait(lastsMs), once(socket, 'data'), closed]);
    return '';
  } catch (error) {
    return `${address}: ${(error as Error).message}`;
  } finally {
    hangUp(socket);
  }
}

/** As people do: a connection that breaks with words in it ends some servers. */
function hangUp(socket: Socket): void {
  socket.on('error', () => undefined);
  socket.setTimeout(connectMaxMs, () => socket.destroy());
  socket.resume().end();
}
