import test from 'ava';
import { checkRuntime } from './runtime-check.ts';

test('the state machine runtime returns the same results as its reference model for random commands, across snapshots and restores', async t => {
  t.is(await checkRuntime(200), undefined);
});
