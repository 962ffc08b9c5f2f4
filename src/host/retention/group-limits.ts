/* The one policy by which rules and the limits on the whole journal share the entries. */

/** A warning names the groups that the total limit would cut if it were this much lower. */
const warningShare = 0.8;

export type SizedGroup = {
  readonly prefix: string;
  readonly sizeBytes: number;
  /** The size of the group's rule. */
  readonly maxBytes?: number | undefined;
};

/** Returns the size to which the largest groups must shrink, so that all of them fit `totalBytes`. */
export function findShareBytes(groups: readonly SizedGroup[], totalBytes: number | undefined) {
  const sizes = groups.map(getKeptBytes).sort((a, b) => a - b);
  let freeBytes = totalBytes ?? Number.POSITIVE_INFINITY;
  for (const [at, sizeBytes] of sizes.entries()) {
    const shareBytes = Math.floor(freeBytes / (sizes.length - at));
    if (sizeBytes > shareBytes) return shareBytes;
    freeBytes -= sizeBytes;
  }
  return Number.POSITIVE_INFINITY;
}

/** Returns the rules from which the total limit takes entries, or soon will. */
export function listThreatenedRules(
  groups: readonly SizedGroup[],
  totalBytes: number | undefined,
): string[] {
  const shareBytes = findShareBytes(groups, totalBytes && warningShare * totalBytes);
  return groups
    .filter(group => group.prefix !== '' && getKeptBytes(group) > shareBytes)
    .map(({ prefix }) => prefix);
}

const getKeptBytes = ({ sizeBytes, maxBytes = sizeBytes }: SizedGroup): number =>
  Math.min(sizeBytes, maxBytes);
