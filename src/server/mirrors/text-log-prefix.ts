import { closeSync, openSync, readSync } from 'node:fs';
import { continuationMarker } from '../../machines/runtime/encoding/parse-command-text.ts';

const chunkBytes = 64 * 1024;
/** Bytes to read from the start of each line: enough for a `SNAPSHOT` marker and its log index. */
const lineHeadMaxBytes = 32;
const newlineByte = 0x0a;

/**
 * The length in bytes of the lines of logs.txt that describe the first `index` entries. Uses
 * constant memory, because the file can be larger than the heap.
 */
export function measureLogPrefix(path: string, index: number, snapshotMarker: string): number {
  let entryCount = 0;
  let prefixBytes = 0;
  for (const { head, endOffset } of readLineHeads(path)) {
    if (head.startsWith(`${snapshotMarker} `)) {
      entryCount = Number(head.split(' ')[1]);
      if (entryCount > index) prefixBytes = 0;
    } else if (!head.startsWith(`${continuationMarker} `)) entryCount += 1;
    if (entryCount <= index) prefixBytes = endOffset;
  }
  return prefixBytes;
}

/** Yields the first bytes and the end offset of every complete line. */
function* readLineHeads(path: string): Generator<{ head: string; endOffset: number }> {
  const fileDescriptor = openSync(path, 'r');
  const buffer = Buffer.allocUnsafe(chunkBytes);
  const readChunk = (): Buffer => buffer.subarray(0, readSync(fileDescriptor, buffer));
  try {
    let head = '';
    let offset = 0;
    for (
      let unreadBytes = readChunk();
      unreadBytes.length > 0;
      unreadBytes = unreadBytes.length > 0 ? unreadBytes : readChunk()
    ) {
      const lineBytes = unreadBytes.indexOf(newlineByte) + 1;
      const consumedBytes = lineBytes || unreadBytes.length;
      head += unreadBytes.toString(
        'latin1',
        0,
        Math.min(consumedBytes, lineHeadMaxBytes - head.length),
      );
      offset += consumedBytes;
      unreadBytes = unreadBytes.subarray(consumedBytes);
      if (lineBytes === 0) continue;
      yield { head, endOffset: offset };
      head = '';
    }
  } finally {
    closeSync(fileDescriptor);
  }
}
