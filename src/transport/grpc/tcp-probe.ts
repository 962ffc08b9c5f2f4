import { connect } from 'node:net';
import { type Endpoint, hostName } from '../../common/addresses.ts';

/** What a machine makes of a new connection. */
export type Knock =
  | 'open'
  /** No process listens there. */
  | 'refused'
  /** Nothing came back in time: the way is cut. A program that is stopped still listens. */
  | 'silent'
  /** The system knows of no way there. */
  | 'unreachable';

const usualPatienceMs = 1000;

export function knock(
  { host, port }: Endpoint,
  patienceMs: number = usualPatienceMs,
): Promise<Knock> {
  const socket = connect({ host: hostName(host), port, timeout: patienceMs });
  return new Promise(resolve => {
    const end = (found: Knock): void => {
      socket.destroy();
      resolve(found);
    };
    socket.once('connect', () => end('open'));
    socket.once('timeout', () => end('silent'));
    socket.once('error', ({ code }: NodeJS.ErrnoException) =>
      end(code === 'ECONNREFUSED' ? 'refused' : 'unreachable'),
    );
  });
}
