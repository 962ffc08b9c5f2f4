import { isDeepStrictEqual } from 'node:util';
import { told, toldLeaderships } from '../common/events/told-leadership.ts';
import { checkOddFile, oddFiles } from '../config/odd-files.ts';
import { findIn, recordChecks } from '../server/kept-records.ts';

/** Checks configuration parsing and the text log files. Returns the first failure, or undefined. */
export function checkHands(): string | undefined {
  for (const file of oddFiles) {
    const problem = checkOddFile(file);
    if (problem !== undefined) return problem;
  }
  const wrong =
    toldLeaderships.find(({ events, sentences }) => !isDeepStrictEqual(told(events), sentences)) ??
    recordChecks.find(check => !isDeepStrictEqual(findIn(check), check.is));
  return wrong?.what;
}
