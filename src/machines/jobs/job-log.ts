import type { ValueOf } from '../../common/codec/codec.ts';
import { byteString, count, fields, list } from '../../common/codec/codecs.ts';
import { TreeWeigher } from '../../common/collections/btree-weight.ts';
import { sumBytes } from '../contract/memory-estimate.ts';

/** A job keeps its newest lines within both limits. Changing one requires a new feature level. */
export const logMaxLines = 1000;
export const logMaxBytes = 64 * 1024;
export const logLineMaxBytes = 4 * 1024;

export const logText = byteString({ max: logLineMaxBytes });
/** `atMs` is wall-clock time. */
export const logLineCodec = fields({ atMs: count(), attempt: count(), text: logText });
export type LogLine = ValueOf<typeof logLineCodec>;

export const jobLogCodec = fields({
  job: count({ min: 1 }),
  /** Oldest first. */
  lines: list(logLineCodec, { max: logMaxLines }),
  /** Number of older lines that were dropped. */
  dropped: count(),
});
export type JobLog = ValueOf<typeof jobLogCodec>;

/** Appends lines, and drops the oldest ones that exceed the limits. */
export function appendLines(log: JobLog, added: readonly LogLine[]): JobLog {
  const lines = [...log.lines, ...added];
  let bytes = sumBytes(lines, ({ text }) => text.length);
  let first = 0;
  while (lines.length - first > logMaxLines || bytes > logMaxBytes) {
    bytes -= lines[first]?.text.length ?? 0;
    first += 1;
  }
  return { job: log.job, lines: lines.slice(first), dropped: log.dropped + first };
}

const logOverheadBytes = 200;
const lineOverheadBytes = 100;

export const logWeigher = new TreeWeigher<JobLog>(
  ({ lines }) => logOverheadBytes + sumBytes(lines, ({ text }) => lineOverheadBytes + text.length),
);
