import { connect } from 'node:net';
import { type Endpoint, resolveLocalhost } from '../../common/addresses.ts';

/** The result of a TCP connection attempt. */
export type ProbeResult =
  | 'open'
  /** No process listens on the port. */
  | 'refused'
  /** The attempt timed out, which suggests a partition. A paused process would still accept it. */
  | 'silent'
  /** The attempt failed for another reason, such as no route to the host. */
  | 'unreachable';

const defaultTimeoutMs = 1000;

export function probeTcp(
  { host, port }: Endpoint,
  timeoutMs: number = defaultTimeoutMs,
): Promise<ProbeResult> {
  const socket = connect({ host: resolveLocalhost(host), port, timeout: timeoutMs });
  return new Promise(resolve => {
    const finishProbe = (result: ProbeResult): void => {
      socket.destroy();
      resolve(result);
    };
    socket.once('connect', () => finishProbe('open'));
    // Timers run before I/O. After an event-loop stall, the connection may already have succeeded,
    // and a false `silent` would make a busy server restart its links.
    socket.once('timeout', () => setImmediate(() => finishProbe('silent')));
    socket.once('error', ({ code }: NodeJS.ErrnoException) =>
      finishProbe(code === 'ECONNREFUSED' ? 'refused' : 'unreachable'),
    );
  });
}
