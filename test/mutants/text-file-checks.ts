import { isDeepStrictEqual } from 'node:util';
import { dumpCases, formatDump } from '../common/events/dump-cases.ts';
import { checkFlawedFile, flawedFiles } from '../config/flawed-files.ts';
import { runCheck, textMirrorChecks } from '../server/mirrors/text-mirror-checks.ts';

/** Checks configuration parsing and the text log files. Returns the first failure, or undefined. */
export function checkTextFiles(): string | undefined {
  for (const file of flawedFiles) {
    const problem = checkFlawedFile(file);
    if (problem !== undefined) return problem;
  }
  const failed =
    dumpCases.find(({ events, lines }) => !isDeepStrictEqual(formatDump(events), lines)) ??
    textMirrorChecks.find(check => !isDeepStrictEqual(runCheck(check), check.expected));
  return failed?.title;
}
