import { MalformedBytes } from '../../common/codec/byte-reader.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { MalformedMessage } from '../../transport/wire/validate.ts';

/** Runs a decoder and reports malformed input, as from another version, as `notUnderstood`. */
export function understood<Meaning>(read: () => Meaning): Meaning {
  try {
    return read();
  } catch (error) {
    const isOfWords = error instanceof MalformedMessage || error instanceof MalformedBytes;
    if (!isOfWords) throw error;
    const text = `cannot decode the response from a server (${error.message})`;
    throw new ClusterError('notUnderstood', text);
  }
}
