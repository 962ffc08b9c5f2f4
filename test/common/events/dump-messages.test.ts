import test from 'ava';
import { dumpCases, formatDump } from './dump-cases.ts';

for (const { title, events, lines } of dumpCases) {
  test(title, t => {
    t.deepEqual(formatDump(events), lines);
  });
}
