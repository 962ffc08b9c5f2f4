import test from 'ava';
import { checkRuntime } from './runtime-check.ts';

test('the runtime returns the same results as its reference model, across snapshots and restores', t => {
  t.is(checkRuntime(200), undefined);
});
