import type { Entry } from './types.ts';

/** Payloads that fill at least this fraction of their buffers are not copied. */
const bufferUsageMin = 0.8;

/**
 * Copies payloads into one exactly sized buffer if they would retain much larger ones.
 *
 * Payloads from the network are views into entire messages or shared slabs, so a 300-byte entry can
 * retain 8 KiB. Entries of one append can share a buffer because they are evicted at about the same
 * time.
 */
export function compactPayloads(entries: readonly Entry[]): readonly Entry[] {
  if (areTightlyPacked(entries)) return entries;
  const packedPayloads = new Uint8Array(
    entries.reduce((sum, { payload }) => sum + payload.length, 0),
  );
  let offset = 0;
  return entries.map(({ index, term, wallMs, kind, payload }) => {
    const payloadStart = offset;
    packedPayloads.set(payload, payloadStart);
    offset += payload.length;
    return { index, term, wallMs, kind, payload: packedPayloads.subarray(payloadStart, offset) };
  });
}

/** Whether the payloads fill most of their underlying buffers. */
function areTightlyPacked(entries: readonly Entry[]): boolean {
  let usedBytes = 0;
  let retainedBytes = 0;
  let lastBuffer: ArrayBufferLike | undefined;
  for (const { payload } of entries) {
    usedBytes += payload.length;
    if (payload.buffer !== lastBuffer) retainedBytes += payload.buffer.byteLength;
    lastBuffer = payload.buffer;
  }
  return usedBytes >= bufferUsageMin * retainedBytes;
}
