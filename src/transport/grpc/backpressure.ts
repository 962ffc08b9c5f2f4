import { once } from 'node:events';
import type { ServerWritableStream } from '@grpc/grpc-js';

/** Who takes nothing at all for so long is given up: what is held for it is held from others. */
const usualPatienceMs = 30_000;

/** Writes, and waits while the other side is slower than we are: nothing piles up. */
export async function write<Reply>(
  call: ServerWritableStream<unknown, Reply>,
  reply: Reply,
  patienceMs = usualPatienceMs,
): Promise<void> {
  if (call.cancelled) throw new Error('it is not wanted any more');
  if (call.write(reply)) return;
  // Several messages wait by now, and on a slow line all of them take longer than our patience.
  for (let waiting = call.writableLength; !(await isDrained(call, patienceMs)); ) {
    if (call.writableLength >= waiting) {
      throw new Error(`the other side has taken nothing for ${patienceMs / 1000} s`);
    }
    waiting = call.writableLength;
  }
}

/** Whether all that waited has gone, or nobody wants it any more, within our patience. */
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
