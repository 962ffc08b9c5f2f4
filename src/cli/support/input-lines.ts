import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { streamAsUtf8 } from '../../common/platform/decode-text.ts';

/** Yields the lines of a redirected stdin as they arrive, as UTF-8 that is not yet validated. */
export async function* readInputLines(): AsyncGenerator<Buffer> {
  // Latin-1 keeps each byte, whereas readline would replace invalid UTF-8.
  const input = Readable.from(streamAsUtf8(process.stdin, 'stdin'), { objectMode: false });
  const lines = createInterface({ input: input.setEncoding('latin1'), crlfDelay: Infinity });
  try {
    for await (const line of lines) yield Buffer.from(line, 'latin1');
  } finally {
    lines.close();
    // An open pipe would keep the process alive.
    input.on('error', () => undefined);
    process.stdin.destroy();
  }
}
