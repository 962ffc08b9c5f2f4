import { once } from 'node:events';
import type { ServerWritableStream } from '@grpc/grpc-js';

/** How long a receiver may read nothing before the write fails and frees its resources. */
const usualPatienceMs = 30_000;

/**
 * Writes a reply with backpressure. Throws if the call is cancelled or the receiver stops reading.
 */
export async function write<Reply>(
  call: ServerWritableStream<unknown, Reply>,
  reply: Reply,
  patienceMs = usualPatienceMs,
): Promise<void> {
  if (call.cancelled) throw new Error('the call was cancelled');
  if (call.write(reply)) return;
  // Draining the entire buffer can exceed the timeout on a slow link, so fail only without
  // progress.
  for (let waiting = call.writableLength; !(await isDrained(call, patienceMs)); ) {
    if (call.writableLength >= waiting) {
      throw new Error(`the receiver has read nothing for ${patienceMs / 1000} s`);
    }
    waiting = call.writableLength;
  }
}

/** Resolves to true when the stream drains or is cancelled, and to false on timeout. */
async function isDrained(
  call: ServerWritableStream<unknown, unknown>,
  patienceMs: number,
): Promise<boolean> {
  const over = new AbortController();
  const { signal } = over;
  const timer = setTimeout(() => over.abort(), patienceMs);
  try {
    await Promise.race([once(call, 'drain', { signal }), once(call, 'cancelled', { signal })]);
    return true;
  } catch (error) {
    if (!signal.aborted) throw error;
    return false;
  } finally {
    clearTimeout(timer);
    over.abort();
  }
}
