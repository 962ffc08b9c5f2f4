import { closeSync, constants, fstatSync, openSync, writeSync } from 'node:fs';

/** Files are padded to one page, so that overwriting them takes one write and no new disk space. */
const paddedSizeBytes = 4096;

/**
 * Overwrites a small file in place, padding it with spaces. Truncating first would lose the file if
 * the process were killed or the freed space were taken, and a full disk has no space for a
 * temporary file to rename.
 */
export function overwriteInPlace(path: string, text: string): void {
  const fd = openSync(path, constants.O_RDWR | constants.O_CREAT, 0o600);
  try {
    const { size } = fstatSync(fd);
    const bytes = Buffer.alloc(Math.max(paddedSizeBytes, size, Buffer.byteLength(text)), ' ');
    // Extend the file first, so the old contents survive if the disk is full.
    writeAt(fd, bytes.subarray(size), size);
    bytes.write(text);
    writeAt(fd, bytes, 0);
  } finally {
    closeSync(fd);
  }
}

function writeAt(fd: number, bytes: Buffer, position: number): void {
  const bytesWritten = writeSync(fd, bytes, 0, bytes.length, position);
  if (bytesWritten < bytes.length) throw new Error('the disk is full');
}
