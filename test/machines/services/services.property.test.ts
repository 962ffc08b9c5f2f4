import test from 'ava';
import { checkServices } from './services-check.ts';

test('the placement of service instances on nodes matches the reference model, also after snapshot restores and aborted transactions', t => {
  t.is(checkServices(150), undefined);
});
