import type { Socket } from 'node:net';

/** Idle timeout for flushing buffered data to one socket after the other has closed. */
const flushMaxMs = 30_000;
/** TCP keep-alive delay, which detects a peer that vanished without closing. */
const probeAfterMs = 60_000;

/**
 * Pipes two sockets to each other, with half-close support. Data already read from a socket that
 * closes is still delivered to the other.
 */
export function joinSockets(one: Socket, other: Socket): void {
  for (const [from, to] of [
    [one, other],
    [other, one],
  ] as const) {
    from.setNoDelay();
    from.setKeepAlive(true, probeAfterMs);
    from.on('error', () => undefined);
    from.once('close', () => {
      to.setTimeout(flushMaxMs, () => to.destroy());
      to.destroySoon();
    });
    from.pipe(to);
  }
}
