import { once } from 'node:events';
import test from 'ava';
import { createClient } from '../../../src/sdk/client.ts';
import { Queue, QueueEvents } from '../../../src/sdk/jobs/index.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';

const readFirst = async <Item>(items: AsyncIterable<Item>): Promise<Item> =>
  (await items[Symbol.asyncIterator]().next()).value;

test.serial(
  'streams leave a frozen gateway of a secured cluster after one probe, and miss nothing',
  async t => {
    const cluster = await TestCluster.create(t, {
      count: 1,
      timing: 'default',
      security: 'require',
    });
    const [port] = await freePorts(1);
    cluster.extraFlags.set('n0', ['--http', String(port)]);
    cluster.startServer('n0');
    cluster.startGateway();
    await cluster.leader();
    const access = { ca: cluster.security.ca, token: cluster.security.adminToken };
    const endpoints = [cluster.url, `https://127.0.0.1:${port}`];
    const direct = createClient({ endpoints: endpoints.slice(1), ...access });
    const errors: Error[] = [];
    const client = createClient({ endpoints, ...access, onRetry: error => errors.push(error) });
    t.teardown(() => Promise.all([client.close(), direct.close()]));
    const held = await direct.locks.acquire('lock', { ttlMs: 600_000 });
    const acquired = client.locks.acquire('lock', { ttlMs: 600_000 });
    const [watch, tail] = [client.kv.watch({ key: 'a' }), client.log.tail()];
    const events = new QueueEvents(client, 'mail');
    t.teardown(() => events.close());
    await Promise.all([watch.ready, tail.ready, events.waitUntilReady()]);
    const eventsError = once(events, 'error');
    const jobEvent = new Promise(resolve => events.on('ready', resolve));
    const items = Promise.all([readFirst(watch), readFirst(tail), jobEvent, acquired]);
    await until('four streams', async () =>
      /^gossip_raft_watches 4$/m.test(await (await cluster.fetch('/metrics')).text()),
    );

    cluster.signal('client', 'SIGSTOP');
    await direct.kv.put('a', 'b');
    await direct.log.append([{ n: 1 }]);
    const queue = new Queue(direct, 'mail');
    t.teardown(() => queue.close());
    await queue.add('send', {});
    await held.release();
    t.like(await items, [{ value: 'b' }, { data: { n: 1 } }]);
    t.is(errors.filter(({ message }) => message.includes('/livez')).length, 4);
    t.regex(String(await eventsError), /livez/);
  },
);

test.serial(
  'a gateway that has lost the leader tells its streams before their next ping',
  async t => {
    const cluster = await TestCluster.start(t, { count: 1 });
    const { body } = await cluster.fetch('/v1/watch?key=a');
    await cluster.kill('n0');
    let text = '';
    for await (const chunk of body ?? []) {
      text += Buffer.from(chunk).toString();
      if (text.includes(':no leader')) break;
    }
    t.deepEqual(text.match(/^(:|event:).*/gm), ['event:start', ':no leader']);
  },
);
