const excerptMaxBytes = 256;

/** Returns the start of an error or result for a listing, with an ellipsis if it was cut. */
export function toExcerpt(utf8: Uint8Array): string {
  const isCut = utf8.length > excerptMaxBytes;
  // The streaming decoder holds back a character that was cut.
  const decoder = new TextDecoder('utf-8', { ignoreBOM: true });
  const start = decoder.decode(utf8.subarray(0, excerptMaxBytes), { stream: isCut });
  return isCut ? `${start}…` : start;
}
