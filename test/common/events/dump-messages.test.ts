import test from 'ava';
import { dumpCases, formatDump } from './told-leadership.ts';

for (const { title, events, lines } of dumpCases) {
  test(title, t => {
    t.deepEqual(formatDump(events), lines);
  });
}
