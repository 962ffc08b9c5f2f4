import test from 'ava';
import {
  checkAgentLeave,
  checkDrain,
  checkOutagePlacement,
  checkRestartPlacement,
} from './volumes-check.ts';

test('services with volumes restart on the same nodes', t =>
  t.is(checkRestartPlacement(), undefined));

test('services with volumes restart on the same nodes after a few seconds without a leader', t =>
  t.is(checkOutagePlacement(), undefined));

test('services with volumes are rescheduled immediately when their agent leaves', t =>
  t.is(checkAgentLeave(), undefined));

test('draining a node completes even while another replica of the service is failing', t =>
  t.is(checkDrain(), undefined));
