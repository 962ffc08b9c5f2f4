import test from 'ava';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { EventPoller, type WatchingClient } from '../../../src/requests/bullmq/event-poller.ts';
import { until } from '../../fixtures/until.ts';

type Watch = Parameters<WatchingClient['watch']>[0] & { isClosed: boolean };

/** Returns a poller whose watches the test feeds. */
function createPoller() {
  const poller = new EventPoller();
  const watches: Watch[] = [];
  const watch: WatchingClient['watch'] = options => {
    const entry = { ...options, isClosed: false };
    watches.push(entry);
    return { close: () => void Object.assign(entry, { isClosed: true }) };
  };
  const poll = async (after: number, { token = 'a', queue = 'q', waitMs = 10_000 } = {}) => {
    const { signal } = new AbortController();
    const page = await poller.poll({ token, watch }, { queue, after, waitMs }, signal);
    return { ...page, events: page.events.map(({ cursor }) => cursor) };
  };
  const send = (cursor: number, data = ''): void =>
    watches.at(-1)?.onChanges([{ cursor, queue: 'q', atMs: 0, fields: ['event', data] }], cursor);
  /** Leaves an idle watch that has been read up to cursor 1. */
  const pollFirst = () => Promise.all([poll(0), send(1)]);
  return { watches, poll, send, pollFirst };
}

test('successive polls share a watch, and get the events that arrived between them', async t => {
  const { watches, poll, send, pollFirst } = createPoller();
  await pollFirst();
  for (const cursor of [2, 3, 4]) send(cursor);
  t.deepEqual(await poll(2), { events: [3, 4], through: 4, isCompacted: false });
  t.deepEqual(await poll(9, { waitMs: 0 }), { events: [], through: 9, isCompacted: false });
  t.is(watches.length, 1);
  await until('the idle watch to close', () => watches[0]?.isClosed);
});

for (const [what, after, options] of [
  ['another token', 1, { token: 'b' }],
  ['another queue', 1, { queue: 'other' }],
  ['an earlier cursor', 0, {}],
] as const) {
  test(`a poll with ${what} opens its own watch`, async t => {
    const { watches, poll, send, pollFirst } = createPoller();
    await pollFirst();
    send(2);
    t.deepEqual((await poll(after, { ...options, waitMs: 0 })).events, []);
    t.is(watches[1]?.after, after);
  });
}

test('an idle watch closes once its buffer is full, and the next poll starts again', async t => {
  const { watches, poll, send, pollFirst } = createPoller();
  await pollFirst();
  send(2, 'x'.repeat(300_000));
  t.true(watches[0]?.isClosed);
  t.deepEqual(await poll(1, { waitMs: 0 }), { events: [], through: 1, isCompacted: false });
  t.is(watches[1]?.after, 1);
});

for (const [oldest, isCompacted] of [
  [5, false],
  [6, true],
] as const) {
  test(`a poll after cursor 5 reports compaction up to ${oldest} as ${isCompacted}`, async t => {
    const { watches, poll, pollFirst } = createPoller();
    await pollFirst();
    const page = poll(5);
    watches[0]?.onEnd(Object.assign(new ClusterError('forgotten', 'compacted'), { oldest }));
    t.deepEqual(await page, { events: [], through: oldest, isCompacted });
  });
}

test('an event about one job ends the poll of one worker per token, and other events end all', async t => {
  const poller = new EventPoller();
  const watches: Parameters<WatchingClient['watch']>[0][] = [];
  const watch: WatchingClient['watch'] = options => {
    watches.push(options);
    return { close: () => undefined };
  };
  const poll = { queue: 'q', after: 0, waitMs: 10_000, names: ['waiting', 'resumed'] };
  const pages = ['a', 'a', 'a', 'a', 'b'].map(token =>
    poller.poll({ token, watch }, poll, new AbortController().signal),
  );
  const send = (name: string, ...cursors: number[]): void => {
    const events = cursors.map(cursor => ({
      cursor,
      queue: 'q',
      atMs: 0,
      fields: ['event', name],
    }));
    for (const { onChanges } of watches) onChanges(events, Math.max(...cursors));
  };
  send('waiting', 1, 2);
  send('resumed', 3);
  const cursors = (await Promise.all(pages)).map(({ events }) =>
    events.map(({ cursor }) => cursor),
  );
  t.deepEqual(cursors, [[1], [2], [3], [3], [1]]);
});
