import { MalformedBytes } from '../../common/codec/byte-reader.ts';
import { decode, encode } from '../../common/codec/codec.ts';
import { byteString, count, fields, flag, list } from '../../common/codec/codecs.ts';
import { type Checkpoint, hashBytes, hashScheme } from './hash-state.ts';

/** A second checkpoint lets servers compare while one of them is still hashing the newest. */
export const reportedCheckpointsMax = 2;
/** The longest period between checkpoints is 2 to this power in milliseconds, about 70 minutes. */
export const periodExponentMax = 22;

/** The state hashes that a server gossips, and its part in scheduling the next ones. */
export type HashReport = {
  /** The period between checkpoints is 2 to this power in milliseconds. The leader's applies. */
  readonly periodExponent: number;
  /** Whether the server has yet to be compared, and asks the leader for a short period. */
  readonly wantsCheck: boolean;
  /** Oldest first. Empty for a non-voter, because its hashes do not count. */
  readonly checkpoints: readonly Checkpoint[];
};

const checkpointCodec = fields({
  index: count(),
  hash: byteString({ min: hashBytes, max: hashBytes }),
  sectionBytes: byteString(),
});
const reportCodec = fields({
  scheme: count({ min: hashScheme, max: hashScheme }),
  periodExponent: count({ max: periodExponentMax }),
  wantsCheck: flag,
  checkpoints: list(checkpointCodec, { max: reportedCheckpointsMax }),
});

export const encodeHashReport = (report: HashReport): string =>
  encode(reportCodec, { scheme: hashScheme, ...report } as ReturnType<
    typeof reportCodec.read
  >).toString('latin1');

/** Returns undefined if the server sent no report, or one of another hash scheme. */
export function decodeHashReport(note: string | undefined): HashReport | undefined {
  try {
    return note === undefined ? undefined : decode(reportCodec, Buffer.from(note, 'latin1'));
  } catch (error) {
    if (error instanceof MalformedBytes) return undefined;
    throw error;
  }
}
