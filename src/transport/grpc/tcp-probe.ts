import { connect, isIP } from 'node:net';
import { type Endpoint, resolveLocalhost } from '../../common/addresses.ts';
import { lookup } from '../../common/dns/lookup.ts';

/** The result of a TCP connection attempt. */
export type ProbeResult =
  | 'open'
  /** No process listens on the port. */
  | 'refused'
  /** The attempt timed out, which suggests a partition. A paused process would still accept it. */
  | 'silent'
  /** The lookup of the host name failed, or did not finish in time. */
  | 'unresolved'
  /** The attempt failed for another reason, such as no route to the host. */
  | 'unreachable';

const defaultTimeoutMs = 1000;

export function probeTcp(
  { host, port }: Endpoint,
  timeoutMs: number = defaultTimeoutMs,
): Promise<ProbeResult> {
  const target = resolveLocalhost(host);
  let hasAddress = isIP(target) !== 0;
  const socket = connect({ host: target, port, lookup });
  return new Promise(resolve => {
    const finishProbe = (result: ProbeResult): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(hasAddress ? result : 'unresolved');
    };
    socket.once('connect', () => finishProbe('open'));
    // Timers run before I/O. After an event-loop stall, the connection may already have succeeded,
    // and a false `silent` would make a busy server restart its links.
    const timer = setTimeout(() => setImmediate(() => finishProbe('silent')), timeoutMs);
    socket.once('lookup', error => {
      hasAddress = !error;
      timer.refresh();
    });
    socket.once('error', ({ code }: NodeJS.ErrnoException) =>
      finishProbe(code === 'ECONNREFUSED' ? 'refused' : 'unreachable'),
    );
  });
}
