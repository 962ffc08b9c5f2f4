import test from 'ava';
import { runCheck, textMirrorChecks } from '../kept-records.ts';

for (const check of textMirrorChecks) {
  test(check.title, t => {
    t.deepEqual(runCheck(check), check.expected);
  });
}
