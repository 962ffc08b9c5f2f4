import type { ByteString } from '../../common/codec/byte-string.ts';
import type { ValueOf } from '../../common/codec/codec.ts';
import { byteString, count, fields, list, optional } from '../../common/codec/codecs.ts';
import { traceCodec } from '../../common/codec/trace-codec.ts';
import { stringBytes, sumBytes } from '../contract/memory-estimate.ts';

export const errorDetailsMaxBytes = 8 * 1024;
/** A job keeps the error details of this many attempts. Changing it needs a new feature level. */
export const errorDetailsKept = 5;

/** JSON with an error's stack and causes. */
export const errorDetailsCodec = byteString({ min: 1, max: errorDetailsMaxBytes });

/** Data that a job carries for diagnosis. It never affects the job's state. */
export const jobNotesCodec = fields({
  /** The trace context of the call that added the job. */
  trace: optional(traceCodec),
  /** By the fencing token of the failed attempt, oldest first. */
  errors: list(fields({ token: count(), details: errorDetailsCodec }), { max: errorDetailsKept }),
});
export type JobNotes = ValueOf<typeof jobNotesCodec>;

export function addErrorDetails(
  notes: JobNotes | undefined,
  token: number,
  details: ByteString,
): JobNotes {
  const { trace, errors = [] } = notes ?? {};
  return { ...notes, trace, errors: [...errors.slice(1 - errorDetailsKept), { token, details }] };
}

const noteOverheadBytes = 80;

export const estimateNotesBytes = ({ trace, errors }: JobNotes): number =>
  noteOverheadBytes +
  stringBytes(trace) +
  sumBytes(errors, ({ details }) => noteOverheadBytes + details.length);
