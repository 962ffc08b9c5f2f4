import { truncateUtf8 } from '../../common/codec/byte-string.ts';
import { stacktraceMaxBytes } from '../../machines/jobs/bull/bull-fields.ts';

const stackMaxBytes = 6 * 1024;
const cutMarker = ' [truncated]';

/** Shortens a text visibly, where refusing it would fail a job. */
export const shorten = (text: string, maxBytes: number): string =>
  Buffer.byteLength(text) <= maxBytes
    ? text
    : truncateUtf8(text, maxBytes - cutMarker.length) + cutMarker;

/** Shortens each stack, and keeps the newest that fit into a job's `stacktrace`. */
export function shortenStacks(stacks: readonly unknown[]): string[] {
  const kept = stacks.map(stack => shorten(String(stack), stackMaxBytes));
  while (Buffer.byteLength(JSON.stringify(kept)) > stacktraceMaxBytes) kept.shift();
  return kept;
}
