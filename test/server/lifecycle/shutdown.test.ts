import test from 'ava';
import type { Host } from '../../../src/host/core/host.ts';
import { Requests } from '../../../src/host/core/pending-requests.ts';
import { leave, silence } from '../../../src/server/lifecycle/shutdown.ts';

test('a pending leadership transfer ends immediately when the whole cluster shuts down', async t => {
  const asked: string[] = [];
  const host = {
    view: () => ({ role: 'leader' }),
    isStopped: false,
    stop: () => asked.push('stop'),
    dispatch: ({ type }: { type: string }) => asked.push(type),
  };
  const requests = new Requests(host as never, { after: () => () => undefined });
  const context = { host: host as never as Host, requests };
  const left = leave(context);
  silence(context);
  await left;
  t.deepEqual(asked, ['transferLeadership', 'stop']);
});
