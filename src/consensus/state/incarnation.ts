/*
 * An incarnation is a boot count with a random suffix. A server persists a new one at every start,
 * before it sends any message. Peers persist the newest incarnation they have seen of each member,
 * which lets them detect a rolled-back data directory.
 *
 * A rolled-back directory can reach the same boot count as the original. The suffix distinguishes
 * the two.
 */
const suffixesPerBoot = 1024;

/** Returns the incarnation for the next boot. `random` must be in [0, 1). */
export const nextIncarnation = (previousIncarnation: number, random: number): number =>
  (getBootCount(previousIncarnation) + 1) * suffixesPerBoot + Math.floor(random * suffixesPerBoot);

/**
 * Extracts the boot count. It is 0 for incarnations stored in the older format without a suffix.
 */
export const getBootCount = (incarnation: number): number =>
  Math.floor(incarnation / suffixesPerBoot);

/**
 * Whether two different incarnations have the same boot count, so that one is from a copied
 * directory.
 */
export const isDuplicateBoot = (a: number, b: number): boolean =>
  a !== b && getBootCount(a) === getBootCount(b) && getBootCount(a) > 0;
