import test from 'ava';
import {
  checkAgentLeave,
  checkDrain,
  checkOutagePlacement,
  checkRestartPlacement,
} from './volumes-check.ts';

test('a restarted service instance that has a volume is placed on the node where it ran before', t =>
  t.is(checkRestartPlacement(), undefined));

test('services with volumes restart on the same nodes after a few seconds without a leader', t =>
  t.is(checkOutagePlacement(), undefined));

test('service instances with volumes are rescheduled immediately when the agent that runs services on their node leaves', t =>
  t.is(checkAgentLeave(), undefined));

test('draining a node completes even while another replica of the service is failing', t =>
  t.is(checkDrain(), undefined));
