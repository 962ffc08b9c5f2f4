import test from 'ava';
import { wrongOfDrain, wrongOfLeave, wrongOfRestart, wrongOfSilence } from './volumes-check.ts';

test('services with volumes restart on the same nodes', t => t.is(wrongOfRestart(), undefined));

test('services with volumes restart on the same nodes after a few seconds without a leader', t =>
  t.is(wrongOfSilence(), undefined));

test('services with volumes are rescheduled immediately when their agent leaves', t =>
  t.is(wrongOfLeave(), undefined));

test('a node is drained even while another replica is failing', t =>
  t.is(wrongOfDrain(), undefined));
