import { Metadata, type MetadataOptions } from '@grpc/grpc-js';
import { compressReplies } from '../grpc/compression.ts';

/** Returns metadata that lists our encodings. A peer of release 0.10.0 uses only those listed. */
export function offerEncodings(options?: MetadataOptions): Metadata {
  const metadata = new Metadata(options);
  metadata.set('peer-accepts', 'progress deflate');
  return metadata;
}

/** Sends the headers of a peer's call. Large replies are compressed while `shouldCompress` holds. */
export function sendHeaders(
  call: { sendMetadata(metadata: Metadata): void },
  shouldCompress?: () => boolean,
): void {
  const metadata = offerEncodings();
  if (shouldCompress !== undefined) compressReplies(call, metadata, shouldCompress);
  call.sendMetadata(metadata);
}
