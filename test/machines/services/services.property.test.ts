import test from 'ava';
import { checkServices } from './services-check.ts';

test('service placement matches the reference model across snapshots and aborted transactions', t => {
  t.is(checkServices(150), undefined);
});
