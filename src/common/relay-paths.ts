/** A client tries this many paths at once, because some may not have noticed their own cut yet. */
const pathsMax = 3;

/** A server that has responded to a client, with its chain of sync sources up to the leader. */
export type PathReport = { readonly id: string; readonly pathToLeader: readonly string[] };

/**
 * Returns the shortest paths to a leader that has not responded itself. Each starts at the last of
 * its servers that the client reaches, and so passes no server twice.
 */
export function chooseRelayPaths(
  reports: readonly PathReport[],
  turn: number,
): (readonly string[])[] {
  const reached = new Set(reports.map(({ id }) => id));
  const paths = reports
    .filter(
      ({ pathToLeader }) => pathToLeader.length > 0 && !pathToLeader.some(id => reached.has(id)),
    )
    .map(({ id, pathToLeader }) => [id, ...pathToLeader]);
  // Among paths of one length, a full relay must not be the choice every time.
  const first = turn % Math.max(1, paths.length);
  return [...paths.slice(first), ...paths.slice(0, first)]
    .sort((a, b) => a.length - b.length)
    .slice(0, pathsMax);
}
