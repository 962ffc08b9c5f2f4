/**
 * Repeats the path of a request. A proxy that removes a prefix may also decode `%2F` and merge
 * slashes, which would turn one name into another.
 */
export const sentPathHeader = 'x-raft-path';

/** A repeated path of more characters could exceed a limit on headers. */
const sentPathMaxLength = 6000;

/** Says that the URL had a query. Without that, a read of one key would return another. */
export const hasQueryHeader = 'x-raft-has-query';

/** Returns the headers with which a gateway notices that a proxy has altered a URL. */
export function protectUrl(pathAndQuery: string): Record<string, string> {
  const [path = '', query] = pathAndQuery.split('?', 2);
  const headers: Record<string, string> = query ? { [hasQueryHeader]: '1' } : {};
  if (path.includes('%') && path.length <= sentPathMaxLength) headers[sentPathHeader] = path;
  return headers;
}
