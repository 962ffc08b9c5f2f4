import test from 'ava';
import { checkBullmq } from './bullmq-check.ts';

test('the BullMQ state machine matches its reference model under operations of both job APIs, snapshot restores and aborted transactions', t => {
  t.is(checkBullmq(60), undefined);
});
