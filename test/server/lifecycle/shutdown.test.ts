import test from 'ava';
import type { Host } from '../../../src/host/core/host.ts';
import { PendingRequests } from '../../../src/host/core/pending-requests.ts';
import { handOverLeadership, stopConsensus } from '../../../src/server/lifecycle/shutdown.ts';

test('stopConsensus resolves a pending handOverLeadership call without waiting for the leadership transfer to time out', async t => {
  const calls: string[] = [];
  const host = {
    view: () => ({ role: 'leader' }),
    isStopped: false,
    stop: () => calls.push('stop'),
    dispatch: ({ type }: { type: string }) => calls.push(type),
  };
  const requests = new PendingRequests(host as never, { after: () => () => undefined }, () => true);
  const context = { host: host as never as Host, requests };
  const handover = handOverLeadership(context);
  stopConsensus(context);
  await handover;
  t.deepEqual(calls, ['transferLeadership', 'stop']);
});
