import { Metadata, type MetadataOptions } from '@grpc/grpc-js';
import { compressReplies } from '../grpc/compression.ts';

/*
 * Each side of a call between servers lists the optional encodings that it can read. Releases up to
 * 0.9.0 list none.
 */

const metadataKey = 'peer-accepts';
const encodings = ['progress', 'deflate'] as const;

/** Returns metadata that lists our encodings. */
export function offerEncodings(options?: MetadataOptions): Metadata {
  const metadata = new Metadata(options);
  metadata.set(metadataKey, encodings.join(' '));
  return metadata;
}

export const accepts = (metadata: Metadata, encoding: (typeof encodings)[number]): boolean =>
  String(metadata.get(metadataKey)[0]).split(' ').includes(encoding);

/** Sends the headers of a peer's call. Large replies are compressed while `shouldCompress` holds. */
export function sendHeaders(
  call: { readonly metadata: Metadata; sendMetadata(metadata: Metadata): void },
  shouldCompress?: () => boolean,
): void {
  const metadata = offerEncodings();
  if (shouldCompress !== undefined && accepts(call.metadata, 'deflate'))
    compressReplies(call, metadata, shouldCompress);
  call.sendMetadata(metadata);
}
