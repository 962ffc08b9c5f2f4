import type { Readable } from 'node:stream';
import { ReadPacer } from '../scheduling/read-pacer.ts';
import type { BufferHolder } from './buffer-holder.ts';
import { countUpload } from './count-upload.ts';

/** An HTTP request, or the stream that decompresses one. */
type Upload = Readable & { readonly complete?: boolean };

export type PacedUpload = {
  /** Whether this process has kept it waiting for much of its time, which is not the client's fault. */
  wasDelayed(): boolean;
  stop(): void;
};

const delayedFractionMin = 1 / 4;

/**
 * Reads a body in turns with the others, and counts it in `holder`. `expectedBytes` is its declared
 * length, or else its limit. Another listener collects the data. Call `stop` when that ends.
 */
export function paceUpload(
  source: Upload,
  holder: BufferHolder,
  expectedBytes: number,
): PacedUpload {
  let receivedBytes = 0;
  let isStopped = false;
  const startedAtMs = performance.now();
  let pausedAtMs: number | undefined;
  let pausedMs = 0;
  const getPausedMs = (nowMs: number): number => pausedMs + nowMs - (pausedAtMs ?? nowMs);
  const pause = (): void => {
    pausedAtMs ??= performance.now();
    holder.setState('busy');
    source.pause();
  };
  const resume = (): void => {
    if (holder.isWaiting) return;
    pausedMs = getPausedMs(performance.now());
    pausedAtMs = undefined;
    if (!isStopped) holder.setState('awaitsClient');
    source.resume();
  };
  const flow = { pause, resume };
  // Bodies of similar size share a line, so a short one passes many long ones.
  const pacer = new ReadPacer(flow, String(Math.floor(Math.log2(expectedBytes))), startedAtMs);
  const onData = ({ length }: Buffer): void => {
    receivedBytes += length;
    if (receivedBytes > expectedBytes) return;
    countUpload(holder, flow, { receivedBytes, expectedBytes });
    const isLast = receivedBytes === expectedBytes || (source.complete && !source.readableLength);
    // The end of the body joins all of its chunks.
    pacer.count(isLast ? receivedBytes : length);
  };
  source.on('data', onData);
  return {
    wasDelayed: () => {
      const nowMs = performance.now();
      return getPausedMs(nowMs) > delayedFractionMin * (nowMs - startedAtMs);
    },
    stop: () => {
      isStopped = true;
      source.off('data', onData);
    },
  };
}

/**
 * Discards the rest of a body in turns, if there is any. Closing while the client is still sending
 * would reset the connection and lose the response, so it does that only beyond `maxBytes`.
 */
export function discardUpload(source: Upload, maxBytes = Number.POSITIVE_INFINITY): void {
  if (source.complete || source.destroyed) return;
  // This marks the request as read. Node.js discards an unread one without pausing it.
  source.read(source.readableLength);
  const pacer = new ReadPacer(source, 'discarded');
  let bytes = 0;
  source.resume().on('data', ({ length }: Buffer) => {
    bytes += length;
    if (bytes > maxBytes) source.destroy();
    else pacer.count(length);
  });
}
