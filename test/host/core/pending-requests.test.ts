import test from 'ava';
import type { Entry } from '../../../src/consensus/state/types.ts';
import { PendingRequests } from '../../../src/host/core/pending-requests.ts';

test('PendingRequests still notifies a client session’s new subscriber when the previous subscriber unsubscribes a second time', t => {
  const requests = new PendingRequests({} as never, { after: () => () => undefined });
  const notified: string[] = [];
  const subscribe = (name: string) =>
    requests.subscribe(7, { acknowledged: () => notified.push(name), ended: () => undefined });
  const unsubscribe = subscribe('first');
  unsubscribe();
  subscribe('second');
  unsubscribe();
  const result = { type: 'keyReused' } as const;
  const outcome = { session: 7, sequence: 1, result, hadEffect: false };
  requests.applied({ index: 101, term: 1 } as Entry, [outcome]);
  t.deepEqual(notified, ['second']);
});
