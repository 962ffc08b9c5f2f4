import test from 'ava';
import { checkFrame } from './frame-check.ts';

test('the runtime returns the same results as its reference model, across snapshots and restores', t => {
  t.is(checkFrame(200), undefined);
});
