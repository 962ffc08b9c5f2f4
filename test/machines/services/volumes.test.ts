import test from 'ava';
import { volumeCases } from './volume-cases.ts';
import {
  checkAgentLeave,
  checkDrain,
  checkOutagePlacement,
  checkRestartPlacement,
} from './volumes-check.ts';

test('a restarted stop-first instance is placed on the node where it ran before', t =>
  t.is(checkRestartPlacement(), undefined));

test('stop-first services restart on the same nodes after a few seconds without a leader', t =>
  t.is(checkOutagePlacement(), undefined));

test('stop-first instances without volumes are rescheduled immediately when the agent that runs services on their node leaves', t =>
  t.is(checkAgentLeave(), undefined));

test('draining a node completes even while another replica of the service is failing', t =>
  t.is(checkDrain(), undefined));

for (const { title, run } of volumeCases) test(title, t => t.notThrowsAsync(async () => run()));
