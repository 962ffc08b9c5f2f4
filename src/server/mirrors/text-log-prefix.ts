import { closeSync, openSync, readSync } from 'node:fs';
import { sameEntryMark } from '../../machines/runtime/parse-command-text.ts';

const chunkBytes = 64 * 1024;
/** Bytes to read from the start of each line: enough for a `SNAPSHOT` marker and its log index. */
const headMaxBytes = 32;
const newline = 0x0a;

/**
 * The length in bytes of the lines of logs.txt that describe the first `index` entries. Uses
 * constant memory, because the file can be larger than the heap.
 */
export function measureLogPrefix(path: string, index: number, snapshotMarker: string): number {
  let entries = 0;
  let prefixBytes = 0;
  for (const { head, endOffset } of readLineHeads(path)) {
    if (head.startsWith(`${snapshotMarker} `)) {
      entries = Number(head.split(' ')[1]);
      if (entries > index) prefixBytes = 0;
    } else if (!head.startsWith(`${sameEntryMark} `)) entries += 1;
    if (entries <= index) prefixBytes = endOffset;
  }
  return prefixBytes;
}

/** Yields the first bytes and the end offset of every complete line. */
function* readLineHeads(path: string): Generator<{ head: string; endOffset: number }> {
  const file = openSync(path, 'r');
  const buffer = Buffer.allocUnsafe(chunkBytes);
  const read = (): Buffer => buffer.subarray(0, readSync(file, buffer));
  try {
    let head = '';
    let offset = 0;
    for (let rest = read(); rest.length > 0; rest = rest.length > 0 ? rest : read()) {
      const lineBytes = rest.indexOf(newline) + 1;
      const takenBytes = lineBytes || rest.length;
      head += rest.toString('latin1', 0, Math.min(takenBytes, headMaxBytes - head.length));
      offset += takenBytes;
      rest = rest.subarray(takenBytes);
      if (lineBytes === 0) continue;
      yield { head, endOffset: offset };
      head = '';
    }
  } finally {
    closeSync(file);
  }
}
