import { once } from 'node:events';
import type { ServerWritableStream } from '@grpc/grpc-js';

/** How long a receiver may read nothing before the write fails and frees its resources. */
const defaultTimeoutMs = 30_000;

/**
 * Writes a reply with backpressure. Throws if the call is cancelled or the receiver stops reading.
 */
export async function writeWithBackpressure<Reply>(
  call: ServerWritableStream<unknown, Reply>,
  reply: Reply,
  timeoutMs = defaultTimeoutMs,
): Promise<void> {
  if (call.cancelled || call.writableEnded) throw new Error('the call was cancelled');
  if (call.write(reply)) return;
  // Draining the entire buffer can exceed the timeout on a slow link, so fail only without
  // progress.
  for (let bufferedCount = call.writableLength; !(await waitForDrain(call, timeoutMs));) {
    if (call.writableLength >= bufferedCount) {
      throw new Error(`the receiver has read nothing for ${timeoutMs / 1000} s`);
    }
    bufferedCount = call.writableLength;
  }
}

/** Resolves to true when the stream drains or is cancelled, and to false on timeout. */
async function waitForDrain(
  call: ServerWritableStream<unknown, unknown>,
  timeoutMs: number,
): Promise<boolean> {
  const controller = new AbortController();
  const { signal } = controller;
  const timer = setTimeout(() => controller.abort(), timeoutMs);
  try {
    await Promise.race([once(call, 'drain', { signal }), once(call, 'cancelled', { signal })]);
    return true;
  } catch (error) {
    if (!signal.aborted) throw error;
    return false;
  } finally {
    clearTimeout(timer);
    controller.abort();
  }
}
