import { once } from 'node:events';
import { connect } from 'node:net';
import test, { type ExecutionContext } from 'ava';
import { EventSource } from 'eventsource';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const paths = {
  put: '/v1/watch?prefix=app/',
  held: '/v1/locks/primary/watch',
  entry: '/v1/entries/tail',
  ready: '/v1/jobs/events',
};
const resuming = { accept: 'text/event-stream', 'last-event-id': '0' };

/** Opens an EventSource that records the names and IDs of its events. */
function listen(t: ExecutionContext, { url }: TestCluster, path: string) {
  const source = new EventSource(`${url}${path}`, {
    // A short deadline shortens the wait for a missing leader.
    fetch: (input, init) =>
      fetch(input, { ...init, headers: { ...init.headers, 'x-deadline-ms': '2000' } }),
  });
  t.teardown(() => source.close());
  const events: { readonly name: string; readonly id: string }[] = [];
  for (const name of ['start', 'position', 'unavailable', ...Object.keys(paths)])
    source.addEventListener(name, ({ lastEventId: id }) => events.push({ name, id }));
  const count = (name: string): number => events.filter(event => event.name === name).length;
  return { source, events, count };
}

test.serial('an EventSource resumes every stream at a gateway that has no cluster', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const streams = Object.entries(paths).map(([name, path]) => ({
    name,
    ...listen(t, cluster, path),
  }));
  await until('all streams to start', () => streams.every(({ count }) => count('start') === 1));
  await cluster.kill('n0', 'client');
  cluster.startGateway();
  await until('a response to each reconnection', () =>
    streams.every(({ count }) => count('start') + count('unavailable') > 1),
  );
  cluster.startServer('n0');
  await cluster.leader();
  await cluster.send('PUT', '/v1/kv/app/a', '1');
  await cluster.send('POST', '/v1/locks/primary/acquire', '{"holder":"a","ttl":600}');
  await cluster.put([{}]);
  await cluster.send('POST', '/v1/jobs', '{"queue":"mail","payload":1}');
  await until('an event on each stream', () => streams.every(({ name, count }) => count(name) > 0));
  for (const { source } of streams) t.is(source.readyState, EventSource.OPEN, source.url);
});

test.serial('an EventSource closes when its tail leads to another cluster', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  await cluster.put([{}]);
  const { history } = (await cluster.get<{ history: string }>('/v1/entries')).body;
  const { source, events, count } = listen(t, cluster, '/v1/entries/tail?from=1');
  await until('the entry', () => count('position') === 2);
  t.deepEqual(events.slice(-2), [
    { name: 'entry', id: '1' },
    { name: 'position', id: `1@${history}` },
  ]);
  await cluster.kill('n0', 'client');
  cluster.wipe('n0');
  cluster.startServer('n0');
  cluster.startGateway();
  await cluster.leader();
  await cluster.put([{}, {}, {}]);
  await until('the source to close', () => source.readyState === EventSource.CLOSED);
  t.is(count('entry'), 1);
});

test.serial("only a resuming EventSource gets 200 at the gateway's limits", async t => {
  const limits = { httpStreamsMax: 1, httpConnectionsMax: 20 };
  const cluster = await TestCluster.start(t, { count: 1, limits });
  const { count } = listen(t, cluster, paths.put);
  await until('the only stream to start', () => count('start') === 1);
  const get = (path: string, headers: Record<string, string>) =>
    fetch(`${cluster.url}${path}`, { headers: { ...headers, connection: 'close' } });
  const assertDeferred = async (detail: RegExp): Promise<void> => {
    for (const path of Object.values(paths)) {
      const response = await get(path, resuming);
      t.is(response.status, 200, path);
      t.regex(response.headers.get('content-type') ?? '', /^text\/event-stream/);
      const text = await response.text();
      t.regex(text, /^retry:1000\nid:0\nevent:unavailable\ndata:.*"tooManyConnections".*\n\n$/);
      t.regex(text, detail);
      for (const [name, value] of Object.entries(resuming))
        t.is((await get(path, { [name]: value })).status, 503, `${path} with only ${name}`);
    }
  };
  await assertDeferred(/1 open streams/);
  t.is((await get(paths.put, { ...resuming, 'last-event-id': 'last' })).status, 400);

  const sockets = Array.from({ length: limits.httpConnectionsMax }, () =>
    connect(cluster.gatewayPort, '127.0.0.1').on('error', () => undefined),
  );
  t.teardown(() => {
    for (const socket of sockets) socket.destroy();
  });
  await Promise.all(sockets.map(socket => once(socket, 'connect')));
  await assertDeferred(/20 connections/);
});
