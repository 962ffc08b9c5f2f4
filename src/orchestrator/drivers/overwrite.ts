import { closeSync, constants, fstatSync, openSync, writeSync } from 'node:fs';

/** A page: no longer text needs more room than the first one, and the system takes it at once. */
const roomBytes = 4096;

/**
 * Writes a short text over the one before, and blanks up to the end. A file that is emptied first
 * is lost when we are killed in between, or when somebody else takes its room on a full disk; and
 * for a second file beside it such a disk has none.
 */
export function overwrite(path: string, text: string): void {
  const file = openSync(path, constants.O_RDWR | constants.O_CREAT, 0o600);
  try {
    const { size } = fstatSync(file);
    const bytes = Buffer.alloc(Math.max(roomBytes, size, Buffer.byteLength(text)), ' ');
    // The room first: where there is none, the text before stays whole.
    writeAt(file, bytes.subarray(size), size);
    bytes.write(text);
    writeAt(file, bytes, 0);
  } finally {
    closeSync(file);
  }
}

function writeAt(file: number, bytes: Buffer, position: number): void {
  const written = writeSync(file, bytes, 0, bytes.length, position);
  if (written < bytes.length) throw new Error('the disk is full');
}
