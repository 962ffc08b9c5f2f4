import test from 'ava';
import { DocumentBuffer } from '../../../src/gateway/services/document-buffer.ts';

for (const [title, input, document] of [
  ['a line of three dots ends the document', 'a: 1\n...\nb: 2\n', 'a: 1'],
  ['an end marker with CRLF ends the document', 'a: 1\r\n...\r\n', 'a: 1\r'],
  ['an end marker on the first line ends an empty document', '...\n', ''],
  ['three dots at the end of a comment do not end the document', '# more...\n  b: 2\n', undefined],
] as const) {
  test(`${title}, wherever the input is split into chunks`, t => {
    for (let split = 0; split <= input.length; split += 1) {
      const buffer = new DocumentBuffer();
      for (const chunk of [input.slice(0, split), input.slice(split)]) {
        if (!buffer.hasEnded) buffer.add(Buffer.from(chunk));
      }
      t.is(buffer.hasEnded, document !== undefined, `split at ${split}`);
      t.is(buffer.text.toString(), document ?? input, `split at ${split}`);
    }
  });
}
