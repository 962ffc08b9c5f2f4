import test from 'ava';
import type { Entry } from '../../../src/consensus/state/types.ts';
import { PendingRequests } from '../../../src/host/core/pending-requests.ts';

test('PendingRequests still notifies a client session’s new subscriber when the previous subscriber unsubscribes a second time', t => {
  const requests = new PendingRequests({} as never, { after: () => () => undefined }, () => true);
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

test('reads that start together share one confirmation, and a later read needs its own', t => {
  const ids: number[] = [];
  const host = { dispatch: ({ id }: { id: number }) => ids.push(id) };
  const requests = new PendingRequests(host as never, { after: () => () => undefined }, () => true);
  const confirmed: string[] = [];
  const read = (name: string) => requests.confirmLeadership(() => confirmed.push(name));
  requests.confirmTogether(() => ['first', 'second'].forEach(read));
  requests.confirmTogether(() => undefined);
  read('later');
  t.is(ids.length, 2);
  requests.answered({ id: ids[0], result: { type: 'readable', index: 1 } } as never);
  t.deepEqual(confirmed, ['first', 'second']);
});
