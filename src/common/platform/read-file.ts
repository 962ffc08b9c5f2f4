import { readFileSync, statSync } from 'node:fs';
import { StartupError } from '../errors/startup-error.ts';
import { decodeText, requireText, toLineFeeds } from './decode-text.ts';

/** Reads a text file. Throws a StartupError if it cannot be read or has an unknown encoding. */
export const readTextFile = (file: string): string => requireText(readBytes(file), file);

/**
 * Reads a file whose ASCII content may be surrounded by text in any encoding, such as a PEM file or
 * a log, and converts its line breaks to LF. Throws a StartupError if the file cannot be read. The
 * message ends with `advice` if it is missing.
 */
export const readAsciiFile = (file: string, advice?: string): string =>
  toLineFeeds(decodeText(readBytes(file, advice)).text);

function readBytes(file: string, advice = 'check the path'): Buffer {
  try {
    return readFileSync(file);
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    const reason = code === 'ENOENT' ? `does not exist; ${advice}` : `cannot be read (${code})`;
    throw new StartupError(`${file} ${reason}`, { cause });
  }
}

/** Returns text that changes whenever the file does. */
export function readFileVersion(file: string): string {
  try {
    const { ino, size, ctimeMs } = statSync(file);
    return `${ino} ${size} ${ctimeMs}`;
  } catch {
    return 'unreadable';
  }
}
