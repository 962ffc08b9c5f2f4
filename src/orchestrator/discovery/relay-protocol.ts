import type { Readable } from 'node:stream';
import type { Protocol, Route } from '../proxy/port-forwarders.ts';

/*
 * The protocol between a relay and its agent, on a Unix socket. A connection starts with one line
 * of JSON, a `RelayRequest`:
 *
 * - `routes`: the agent sends each new routing table as a line, and the relay answers with an empty
 *   line once it has applied the table.
 * - `tunnel`: the agent sends an empty line once it has reached the target, and then forwards bytes.
 */

/** Increase this after an incompatible change, so that agents replace the running relays. */
export const relayProtocolVersion = 1;
/** Where a relay container sees its directory. */
export const relayMountPath = '/relay';
export const relaySocketName = 'agent.sock';

export type RelayRequest =
  | { readonly type: 'routes' }
  | { readonly type: 'tunnel'; readonly address: string; readonly protocol: Protocol };

export type RelayTarget = {
  /** `IP:port` of a container on this server, or `ID:port` of a container on `node`. */
  readonly address: string;
  readonly node?: string;
};
export type RelayRoute = Route<RelayTarget>;

const lineMaxBytes = 1024;
const lineTimeoutMs = 5000;

/** Reads one short line, and leaves the bytes after it in the stream. */
export function readLine(stream: Readable): Promise<string> {
  return new Promise((resolve, reject) => {
    let received = Buffer.alloc(0);
    const stopReading = (): void => {
      clearTimeout(timer);
      stream.off('readable', read).off('end', fail).off('close', fail);
    };
    const fail = (): void => {
      stopReading();
      stream.destroy();
      reject(new Error('the peer sent no complete line'));
    };
    const read = (): void => {
      // `read()` without a size returns only the first chunk.
      received = Buffer.concat([received, stream.read(stream.readableLength) ?? Buffer.alloc(0)]);
      const end = received.indexOf('\n');
      if (end === -1) {
        if (received.length > lineMaxBytes) fail();
        return;
      }
      stopReading();
      if (end + 1 < received.length) stream.unshift(received.subarray(end + 1));
      resolve(received.subarray(0, end).toString());
    };
    const timer = setTimeout(fail, lineTimeoutMs);
    stream.on('readable', read).on('end', fail).on('close', fail);
  });
}
