import { connect } from 'node:net';
import { type Endpoint, hostName } from '../../common/addresses.ts';

/** The result of a TCP connection attempt. */
export type Knock =
  | 'open'
  /** No process listens on the port. */
  | 'refused'
  /** The attempt timed out, which suggests a partition. A paused process would still accept it. */
  | 'silent'
  /** The attempt failed for another reason, such as no route to the host. */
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
