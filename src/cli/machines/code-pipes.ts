import type { Readable } from 'node:stream';

/*
 * The pipes of the code process carry lines of text. A request is a `CodeRequest` in JSON. Each line
 * in the other direction starts with a tag.
 */

export const requestFd = 3;
export const responseFd = 4;

export const lineTags = {
  /** A call starts. Its `CallPosition` follows in JSON. */
  call: '@',
  /** The task may take this many milliseconds from now. */
  extended: '+',
  /** A `CodeResponse` follows in JSON. */
  response: '=',
} as const;

/** The argument of the process, in JSON. `argv` is the server's, which user code may read. */
export type ChildSetup = { readonly files: readonly string[]; readonly argv: readonly string[] };

/**
 * Calls `onLine` for each complete line. `node:readline` would also pass on the last part of a process
 * that ended while it wrote, and in newer versions split at U+2028, which JSON text can contain.
 */
export function readLines(input: Readable, onLine: (line: string) => void): void {
  let pending = '';
  input.setEncoding('utf8').on('data', (chunk: string) => {
    const parts = chunk.split('\n');
    parts[0] = pending + parts[0];
    pending = parts.pop() ?? '';
    for (const line of parts) onLine(line);
  });
}
