/**
 * Repeats the path of a request. A proxy that removes a prefix may also decode `%2F` and merge
 * slashes, which would turn one name into another.
 */
export const sentPathHeader = 'x-raft-path';

/** A repeated path of more characters could exceed a limit on headers. */
const sentPathMaxLength = 6000;

/** Returns the header for a path, without its query, that a proxy could alter. */
export const protectPath = (path: string): Record<string, string> | undefined =>
  path.includes('%') && path.length <= sentPathMaxLength ? { [sentPathHeader]: path } : undefined;
