import { type StreamFilter, wildcardWarning } from '../../common/journal-filter.ts';
import { printNotice } from '../support/print.ts';

/** Returns whether it has warned. */
export function warnOfWildcard({ stream, prefix }: StreamFilter): boolean {
  const hasWildcard = (stream ?? prefix)?.includes('*') === true;
  if (hasWildcard) printNotice(`warning: ${wildcardWarning}`);
  return hasWildcard;
}
