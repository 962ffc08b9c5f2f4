import { appendFileSync, readFileSync, statSync, writeFileSync } from 'node:fs';

/*
 * A process writes to its log file itself, so the times are in a second file. Each of its lines is a
 * mark: `OFFSET TIME` says that the log had that size by then, and a third field that a run starts there.
 */

export type Mark = { readonly offset: number; readonly atMs: number; readonly startsRun: boolean };

export const getTimesPath = (logPath: string): string => `${logPath}.times`;

const formatMark = ({ offset, atMs, startsRun }: Mark): string =>
  `${offset} ${atMs}${startsRun ? ' start' : ''}\n`;

/** Records the log's size and the time of its last write. A failure only makes times less precise. */
export function markLog(logPath: string, { startsRun = false } = {}): void {
  try {
    const { size: offset, mtimeMs } = statSync(logPath);
    const mark = formatMark({ offset, atMs: Math.floor(mtimeMs), startsRun });
    appendFileSync(getTimesPath(logPath), mark, { mode: 0o600 });
  } catch {
    // There is no log yet, or the disk is full.
  }
}

export const parseMarks = (text: string): Mark[] =>
  Array.from(text.matchAll(/^(\d+) (\d+)( start)?\n/gm), ([, offset, atMs, start]) => ({
    offset: Number(offset),
    atMs: Number(atMs),
    startsRun: start !== undefined,
  }));

export function readMarks(logPath: string): Mark[] {
  try {
    return parseMarks(readFileSync(getTimesPath(logPath), 'latin1'));
  } catch {
    return [];
  }
}

/** Writes the marks of a rotated copy, which lacks the log's first `skippedBytes`. */
export function copyMarks(logPath: string, copyPath: string, skippedBytes: number): void {
  const marks = readMarks(logPath).map(mark => ({ ...mark, offset: mark.offset - skippedBytes }));
  const text = marks.filter(({ offset }) => offset > 0).map(formatMark);
  writeFileSync(getTimesPath(copyPath), text.join(''), { mode: 0o600 });
}
