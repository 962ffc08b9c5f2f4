import test from 'ava';
import { forEachSeed } from '../../common/codec/mutate-bytes.ts';
import { checkBullmq } from './bullmq-check.ts';
import { fuzzBullmq } from './fuzz-check.ts';

test('the BullMQ state machine matches its reference model under operations of both job APIs, snapshot restores and aborted transactions', t => {
  forEachSeed(30, seed => t.is(checkBullmq(1, seed), undefined));
  // One transaction clears the settings of a queue and changes those of another.
  t.is(checkBullmq(1, 84), undefined);
});

test('BullMQ operations with boundary values never throw during apply, keep the invariants, and leave results and snapshots that can be encoded', t => {
  t.notThrows(() => forEachSeed(15, fuzzBullmq));
});
