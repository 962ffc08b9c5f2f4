import type { Socket } from 'node:net';
import { readSendProgress } from './internals.ts';

/*
 * Closes connections that make no progress. Keepalive pings provide the traffic, but their replies
 * cannot be the test: on a slow link, they wait behind megabytes of data that is arriving well.
 */

const sweepIntervalMs = 1000;

type Watch = {
  readonly silentSweepsMax: number;
  readBytes: number;
  /** The bytes that the kernel had accepted at the last sweep, if more were waiting for room. */
  backloggedAtBytes: number | undefined;
  /** Undefined until the peer has sent something. Connecting has its own time limits. */
  silentSweeps: number | undefined;
};

const watches = new Map<Socket, Watch>();
let sweepTimer: NodeJS.Timeout | undefined;

/** Destroys a socket, which must be the one below TLS, once it has been silent for `silenceMs`. */
export function closeWhenDead(socket: Socket, silenceMs: number): void {
  if (socket.destroyed) return;
  watches.set(socket, {
    silentSweepsMax: silenceMs / sweepIntervalMs,
    readBytes: socket.bytesRead,
    backloggedAtBytes: undefined,
    silentSweeps: undefined,
  });
  socket.once('close', () => watches.delete(socket));
  sweepTimer ??= setInterval(sweep, sweepIntervalMs).unref();
}

/** Counting sweeps instead of time keeps a pause of this process from being blamed on its peers. */
function sweep(): void {
  for (const [socket, watch] of watches) {
    if (recordProgress(socket, watch)) watch.silentSweeps = 0;
    else if (watch.silentSweeps !== undefined) watch.silentSweeps += 1;
    if ((watch.silentSweeps ?? 0) >= watch.silentSweepsMax) socket.destroy();
  }
  if (watches.size > 0) return;
  clearInterval(sweepTimer);
  sweepTimer = undefined;
}

/**
 * Node.js reads nothing from an HTTP/2 connection while a write waits. A full send buffer makes room
 * only when the peer acknowledges data, so that counts as progress too.
 */
function recordProgress(socket: Socket, watch: Watch): boolean {
  const { acceptedBytes, isBacklogged } = readSendProgress(socket);
  const hasProgressed =
    socket.bytesRead > watch.readBytes ||
    acceptedBytes > (watch.backloggedAtBytes ?? acceptedBytes);
  watch.readBytes = socket.bytesRead;
  watch.backloggedAtBytes = isBacklogged ? acceptedBytes : undefined;
  return hasProgressed;
}
