/** Groups server names by value, leaving out undefined values. */
export function groupServers(
  pairs: readonly (readonly [server: string, value: string | undefined])[],
): Map<string, string[]> {
  const groups = new Map<string, string[]>();
  for (const [server, value] of pairs) {
    if (value !== undefined) groups.set(value, [...(groups.get(value) ?? []), server]);
  }
  return groups;
}

/** Formats groups as `a on n0, n1; b on n2`. */
export const formatGroups = (groups: ReadonlyMap<string, readonly string[]>): string =>
  [...groups].map(([value, servers]) => `${value} on ${servers.join(', ')}`).join('; ');

/** Returns the servers outside the largest group. */
export const listOutliers = (groups: ReadonlyMap<string, readonly string[]>): string[] =>
  [...groups.values()]
    .sort((a, b) => b.length - a.length)
    .slice(1)
    .flat();
