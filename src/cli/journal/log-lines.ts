import { setTimeout as sleep } from 'node:timers/promises';
import { asBuffer } from '../../common/codec/byte-string.ts';
import { findJsonMember } from '../../common/codec/json-member.ts';
import { pageMaxEntries } from '../../common/journal-filter.ts';
import type { ObjectText } from './object-splitter.ts';

/*
 * Finds the appends in the lines of `log --json`. The entries of one append share their time, stream
 * and trace. If the next append has the same, its first line has this member.
 */
export const appendStartName = 'starts_append';

/** An input that pauses for this long has no more lines of its last append. */
const pauseMs = 1000;

/** Marks the lines that continue an append, and yields them in chunks that end between appends. */
export async function* collectAppends(
  chunks: AsyncIterator<readonly ObjectText[]>,
): AsyncGenerator<ObjectText[]> {
  let lines: ObjectText[] = [];
  let previousOrigin: string | undefined;
  for (;;) {
    const next = chunks.next();
    // A consumer splits a longer append in any case.
    const isDue = (await isSlow(next)) || lines.length > pageMaxEntries;
    if (isDue) yield lines.splice(0);
    const chunk = await next;
    if (chunk.done) return yield lines;
    lines = lines.concat(
      chunk.value.map(line => {
        const origin = formatMembers(line, ['time', 'stream', 'trace']);
        const continuesAppend =
          origin === previousOrigin && findJsonMember(line.bytes, appendStartName) === undefined;
        previousOrigin = origin;
        return { ...line, continuesAppend };
      }),
    );
    yield lines.splice(
      0,
      lines.findLastIndex(line => !line.continuesAppend),
    );
  }
}

/** Returns those of the members that a line has, in JSON, each followed by a comma. */
export const formatMembers = ({ bytes }: ObjectText, names: readonly string[]): string =>
  names
    .map(name => {
      const value = findJsonMember(bytes, name);
      return value === undefined ? '' : `"${name}":${asBuffer(value)},`;
    })
    .join('');

const isSlow = (next: Promise<unknown>): Promise<boolean> =>
  Promise.race([next.then(() => false), sleep(pauseMs, true, { ref: false })]);
