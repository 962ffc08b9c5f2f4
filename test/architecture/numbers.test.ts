import test from 'ava';
import { readSources } from './sources.ts';

/** The patterns of these files match only times in milliseconds and the counters of clients. */
const exempt = new Set([
  'src/common/call-key.ts',
  'src/common/cluster-lineage.ts',
  'src/transport/wire/access.ts',
]);

test('no pattern stops short of the 16 digits that the numbers of a restored cluster have', t => {
  const shortPattern = /(?:\\d|\[0-9\])\{\d+,1[1-5]\}/;
  const found = readSources('src')
    // A leading digit and 15 others are enough.
    .filter(({ text }) => shortPattern.test(text.replaceAll('[1-9]\\d{0,15}', '')))
    .map(({ path }) => path);
  t.deepEqual(new Set(found), exempt, 'use parseInteger of src/common/parse-integer.ts');
});
