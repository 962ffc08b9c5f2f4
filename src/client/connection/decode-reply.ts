import { MalformedBytes } from '../../common/codec/byte-reader.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { MalformedMessage } from '../../transport/wire/validate.ts';

/** Runs a decoder and reports malformed input, as from another version, as `notUnderstood`. */
export function decodeOrThrow<Decoded>(read: () => Decoded): Decoded {
  try {
    return read();
  } catch (error) {
    const isMalformed = error instanceof MalformedMessage || error instanceof MalformedBytes;
    if (!isMalformed) throw error;
    const message = `cannot decode the response from a server (${error.message})`;
    throw new ClusterError('notUnderstood', message);
  }
}
