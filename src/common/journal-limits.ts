/** A server's limits on the whole journal. Undefined means unlimited. */
export type JournalLimits = {
  readonly maxBytes: number | undefined;
  readonly maxAgeMs: number | undefined;
};

/**
 * Returns the first entry of the archive files that fit a size limit without compression. The newest
 * one always does.
 */
export function findSizeLimit(
  { files }: { readonly files: readonly { firstSeq: number; plainBytes: number }[] },
  maxBytes = Number.POSITIVE_INFINITY,
): number {
  let totalBytes = 0;
  for (let at = files.length - 1; at >= 0; at -= 1) {
    totalBytes += files[at]?.plainBytes ?? 0;
    const newer = files[at + 1];
    if (totalBytes > maxBytes && newer !== undefined) return newer.firstSeq;
  }
  return 1;
}
