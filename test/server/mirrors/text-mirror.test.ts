import test from 'ava';
import { runCheck, textMirrorChecks } from './text-mirror-checks.ts';

for (const check of textMirrorChecks) {
  test(check.title, t => {
    t.deepEqual(runCheck(check), check.expected);
  });
}
