import test, { type ExecutionContext } from 'ava';
import { testOnPosix } from '../../fixtures/prerequisites.ts';
import { runCheck, textMirrorChecks } from './text-mirror-checks.ts';

for (const check of textMirrorChecks) {
  const declare = check.title.includes('only by their owner') ? testOnPosix('file modes') : test;
  declare(check.title, (t: ExecutionContext) => {
    t.deepEqual(runCheck(check), check.expected);
  });
}
