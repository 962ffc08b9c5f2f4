import { StartupError } from '../../common/errors/startup-error.ts';
import { isPattern, type StreamFilter, wildcardWarning } from '../../common/journal-filter.ts';
import { printNotice } from '../support/print.ts';

/** Refuses a prefix that is meant as a pattern. A stream's name is exact, so a `*` in it only gets a warning. */
export function checkWildcard({ stream, prefix }: StreamFilter): void {
  if (prefix !== undefined && isPattern(prefix))
    throw new StartupError(`the prefix is ${JSON.stringify(prefix)}, but ${wildcardWarning}`);
  if (stream?.includes('*')) printNotice(`warning: ${wildcardWarning}`);
}
