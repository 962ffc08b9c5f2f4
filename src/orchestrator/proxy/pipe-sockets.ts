import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';

/** Idle timeout for flushing buffered data to one socket after the other has closed. */
const flushTimeoutMs = 30_000;
/** TCP keep-alive delay, which detects a peer that vanished without closing. */
const keepAliveDelayMs = 60_000;

let openPipeCount = 0;
/** The number of connections that this process is forwarding. */
export const countOpenPipes = (): number => openPipeCount;

function trackPipe(...streams: readonly Duplex[]): void {
  const openStreams = new Set(streams.filter(({ destroyed }) => !destroyed));
  if (openStreams.size > 0) openPipeCount += 1;
  for (const stream of openStreams) {
    stream.once('close', () => {
      openStreams.delete(stream);
      if (openStreams.size === 0) openPipeCount -= 1;
    });
  }
}

/**
 * Pipes two sockets to each other, with half-close support. Data already read from a socket that
 * closes is still delivered to the other. If `second` is not a socket, both close together.
 */
export function pipeSockets(first: Socket, second: Duplex): void {
  trackPipe(first, second);
  if (!(second instanceof Socket)) {
    first.setKeepAlive(true, keepAliveDelayMs);
    first.once('end', () => first.destroy()).once('close', () => second.destroy());
    second.on('error', () => undefined).once('close', () => first.destroy());
    if (first.destroyed) second.destroy();
    else first.pipe(second).pipe(first);
    return;
  }
  for (const [from, to] of [
    [first, second],
    [second, first],
  ] as const) {
    from.setNoDelay();
    from.setKeepAlive(true, keepAliveDelayMs);
    from.on('error', () => undefined);
    const closeOther = (): void => {
      to.setTimeout(flushTimeoutMs, () => to.destroy());
      to.destroySoon();
    };
    // A client may give up while the other socket connects.
    if (from.destroyed) closeOther();
    else from.once('close', closeOther);
    from.pipe(to);
  }
}
