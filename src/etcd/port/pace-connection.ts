import type { Socket } from 'node:net';
import { ReadPacer } from '../../common/scheduling/read-pacer.ts';

/** A shorter chunk belongs to a small request, or ends a large one. */
const countedMinBytes = 8 * 1024;

/** Private to Node.js, whose HTTP/1.1 server pauses its sockets in the same way. */
type NativeSocket = { readonly _handle?: { readStop?(): void; readStart?(): void } | null };

/** Counts the bytes that a call has read or copied. */
export type CountBytes = (bytes: number) => void;

/**
 * Makes the large requests of an HTTP/2 connection take turns with those of other connections.
 * Pausing a stream would not do, because its flow-control window is almost a whole request, and
 * `socket.pause()` does not reach a socket that a session reads.
 */
export function paceConnection(socket: Socket): CountBytes {
  const getHandle = () => (socket.destroyed ? undefined : (socket as NativeSocket)._handle);
  const pacer = new ReadPacer(
    { pause: () => getHandle()?.readStop?.(), resume: () => getHandle()?.readStart?.() },
    'etcd',
  );
  return bytes => {
    if (bytes >= countedMinBytes) pacer.count(bytes);
  };
}
