import type { Socket } from 'node:net';

/** What one side has not taken for so long after the other has gone, it gets no more. */
const flushMaxMs = 30_000;
/** So a machine that has vanished is found out. */
const probeAfterMs = 60_000;

/**
 * Passes on what each of two connections says, and when it has said everything: the other way stays
 * open until its end. What was read of one that has gone still reaches the other.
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
