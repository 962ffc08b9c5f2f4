import {
  closeSync,
  existsSync,
  fstatSync,
  openSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { mebibyte } from '../../common/types.ts';

/* What a service writes, in a few files that are read by people. */

const fileMaxBytes = 2 * mebibyte;
/** More than that comes at once only from a service that floods its output. */
const copyMaxBytes = 4 * mebibyte;
const filesKept = 5;
const tailBytes = 8 * 1024;
const tailLines = 20;

/**
 * Begins a new file when this one is full. The service goes on writing into the same one, which is
 * emptied: what comes between the copy and that is lost, a line or two; and of a flood, all but the
 * end.
 */
export function rotate(path: string): void {
  try {
    const { size = 0 } = statSync(path, { throwIfNoEntry: false }) ?? {};
    if (size < fileMaxBytes) return;
    // On a full disk it grows until there is room for a copy; a flood would leave none for anybody.
    if (keepsEnd(path) || size > copyMaxBytes) truncateSync(path);
  } catch {
    // Somebody else has taken it away.
  }
}

/** Whether there was room for it. The former files are moved on behind that, or not at all. */
function keepsEnd(path: string): boolean {
  const copy = `${path}.new`;
  try {
    writeFileSync(copy, readEnd(path, copyMaxBytes), { mode: 0o600 });
  } catch {
    rmSync(copy, { force: true });
    return false;
  }
  for (let place = filesKept - 1; place > 1; place -= 1) {
    if (existsSync(`${path}.${place - 1}`)) renameSync(`${path}.${place - 1}`, `${path}.${place}`);
  }
  renameSync(copy, `${path}.1`);
  return true;
}

/** The present file of an instance; what its driver hears of it stands there. */
export const outputOf = (folder: string, instance: string): string =>
  join(folder, instance, 'output.log');
/** The files before that, the newest first. */
export const formerFilesOf = (path: string): string[] =>
  Array.from({ length: filesKept - 1 }, (_, place) => `${path}.${place + 1}`);

/** The last lines, for whoever wants to know why it has ended. */
export const lastLines = (path: string): string =>
  readEnd(path, tailBytes)
    .toString()
    // The tail may begin in the middle of a character.
    .replace(/^\uFFFD+/, '')
    .trimEnd()
    .split('\n')
    .slice(-tailLines)
    .join('\n');

/** At most the last so many bytes; none when there is no such file. */
export const readEnd = (path: string, maxBytes: number): Buffer =>
  readFrom(path, ({ size }) => size - maxBytes, maxBytes);

export function readFrom(
  path: string,
  positionIn: (file: { readonly size: number }) => number,
  maxBytes: number,
): Buffer {
  if (!existsSync(path)) return Buffer.alloc(0);
  const file = openSync(path, 'r');
  try {
    const { size } = fstatSync(file);
    const position = Math.max(0, positionIn({ size }));
    const bytes = Buffer.alloc(Math.max(0, Math.min(maxBytes, size - position)));
    return bytes.subarray(0, readSync(file, bytes, 0, bytes.length, position));
  } finally {
    closeSync(file);
  }
}

/** 0: nothing ever was. */
export const lastWrittenAtMs = (path: string): number =>
  statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
