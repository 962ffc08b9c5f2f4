import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:http2';
import { until } from '../fixtures/until.ts';
import { type EtcdClient, type Message, outcome } from './etcd-client.ts';
import type { EtcdCase } from './etcd-servers.ts';

const queueOf = (name: string) => ({ key: `${name}/`, range_end: `${name}0` });

/** Waits until the lock or election has exactly `count` keys. */
export const waitForKeys = (client: EtcdClient, name: string, count: number): Promise<unknown> =>
  until(`${count} keys in ${name}`, async () => {
    const response = await client.call('KV/Range', { ...queueOf(name), count_only: true });
    return Number(response.count ?? 0) === count;
  });

export const grantLease = async (client: EtcdClient, TTL = 600): Promise<string> =>
  (await client.call('Lease/LeaseGrant', { TTL })).ID;

/** Starts a call with a new lease, and waits until its key is number `place` in the queue. */
export async function enqueue(
  client: EtcdClient,
  name: string,
  place: number,
  method = 'Lock/Lock',
) {
  const lease = await grantLease(client);
  const stream = client.start(method, { name, lease, value: `value ${place}` });
  await waitForKeys(client, name, place);
  return { stream, lease, key: `${name}/${BigInt(lease).toString(16)}` };
}

const post = (port: number | undefined, route: string, body?: object, signal?: AbortSignal) =>
  fetch(`http://127.0.0.1:${port}/v3/${route}`, {
    method: 'POST',
    body: JSON.stringify(body),
    signal: signal ?? null,
  });

export const concurrencyCases: readonly EtcdCase[] = [
  {
    title: 'a lock passes to its waiters in order, and skips one that has cancelled',
    run: async ({ client }) => {
      const holder = await enqueue(client, 'order', 1);
      const cancelled = await enqueue(client, 'order', 2);
      const second = await enqueue(client, 'order', 3);
      const third = await enqueue(client, 'order', 4);
      assert.equal((await holder.stream.next()).key, holder.key);
      assert.deepEqual(cancelled.stream.responses, []);
      cancelled.stream.call.cancel();
      await waitForKeys(client, 'order', 3);
      assert.deepEqual(second.stream.responses, []);
      await client.call('Lock/Unlock', { key: holder.key });
      assert.equal((await second.stream.next()).key, second.key);
      assert.deepEqual(third.stream.responses, []);
      await client.call('Lease/LeaseRevoke', { ID: second.lease });
      assert.equal((await third.stream.next()).key, third.key);
    },
  },
  {
    title: 'a waiter whose client does not cancel its call leaves the queue at its grpc-timeout',
    run: async ({ client, ports }) => {
      await enqueue(client, 't', 1);
      await client.call('Lease/LeaseGrant', { ID: 102, TTL: 600 });
      const session = connect(`http://127.0.0.1:${ports[0]}`);
      const call = session.request({
        ':method': 'POST',
        ':path': '/v3lockpb.Lock/Lock',
        'content-type': 'application/grpc',
        'grpc-timeout': '300m',
      });
      // The framed request { name: 't', lease: 102 }.
      call.end(Buffer.from('00000000050a01741066', 'hex'));
      const [headers] = await once(call, 'response').finally(() => session.close());
      assert.equal(headers['grpc-status'], '4');
      await waitForKeys(client, 't', 1);
    },
  },
  {
    title: 'a waiter or candidate whose lease ends gets an error instead of the lock',
    run: async ({ client }) => {
      const holder = await enqueue(client, 'lost', 1);
      const waiter = await enqueue(client, 'lost', 2);
      await client.call('KV/DeleteRange', queueOf('lost'));
      assert.equal(await waiter.stream.next(), '2 mutex: session is expired');
      await client.call('Lock/Lock', { name: 'lost', lease: holder.lease });
      const request = { name: 'lost', lease: await grantLease(client, 2) };
      // On a slow machine, the lease can expire before the call joins the queue.
      assert.match(
        await outcome(client.call('Election/Campaign', request)),
        /^2 .*(not leader|not found)/,
      );
    },
  },
  {
    title: 'calls with the same name and lease share a key, which stays while one of them waits',
    run: async ({ client }) => {
      const holder = await enqueue(client, 'shared', 1);
      const { stream, lease, key } = await enqueue(client, 'shared', 2, 'Election/Campaign');
      const retry = client.start('Election/Campaign', { name: 'shared', lease, value: 'retry' });
      await until('the retry', async () => (await client.get(key)) === 'retry');
      stream.call.cancel();
      // Each write is a round trip through the log, behind any withdrawal of the key.
      for (const value of ['1', '2']) await client.put('shared', value);
      await client.call('Lock/Unlock', { key: holder.key });
      assert.equal((await retry.next()).leader?.key, key);
    },
  },
  {
    title: 'calls that are cancelled at any moment leave no key and never share the lock',
    run: async ({ client }) => {
      const holder = await enqueue(client, 'churn', 1);
      const leases = await Promise.all(Array.from({ length: 150 }, () => grantLease(client)));
      const calls = leases.map(lease => client.start('Lock/Lock', { name: 'churn', lease }));
      for (const stream of calls.slice(0, 30)) {
        // The read comes first, because grpc-js does not reset a call that it has yet to send.
        await client.get('churn', { serializable: true });
        stream.call.cancel();
      }
      await waitForKeys(client, 'churn', 121);
      await client.call('Lock/Unlock', { key: holder.key });
      for (let count = 120; count > 0; count -= 1) {
        const next = await until('a holder', () =>
          calls.find(({ responses }) => responses.length > 0),
        );
        const { key } = next.responses.shift();
        assert.ok(calls.every(({ responses }) => responses.length === 0));
        await client.call('Lock/Unlock', { key });
      }
      await waitForKeys(client, 'churn', 0);
    },
  },
  {
    title: 'an observer gets each leader and value, and an old leader key changes nothing',
    run: async ({ client }) => {
      const observer = client.start('Election/Observe', { name: 'vote' });
      const nextValue = async () => (await observer.next()).kv.value;
      const first = await enqueue(client, 'vote', 1, 'Election/Campaign');
      assert.equal(await nextValue(), 'value 1');
      await enqueue(client, 'vote', 2, 'Election/Campaign');
      const { leader } = await first.stream.next();
      const proclaim = (value: string) => client.call('Election/Proclaim', { leader, value });
      await Promise.all([proclaim('same'), proclaim('same')]);
      await client.call('Election/Resign', { leader });
      assert.deepEqual(
        [await nextValue(), await nextValue(), await nextValue()],
        ['same', 'same', 'value 2'],
      );
      const again = client.start('Election/Campaign', { name: 'vote', lease: first.lease });
      await waitForKeys(client, 'vote', 2);
      assert.equal(await outcome(proclaim('stale')), '2 election: not leader');
      await client.call('Election/Resign', { leader });
      assert.equal((await client.call('KV/Range', queueOf('vote'))).count, '2');
      assert.equal((await client.call('Election/Leader', { name: 'vote' })).kv.value, 'value 2');
      for (const { call } of [observer, again]) call.cancel();
    },
  },
  {
    title: 'a lock without a lease gets one of 60 s, and invalid requests create no key',
    run: async ({ client }) => {
      const { key } = await client.call('Lock/Lock', { name: 'default' });
      const ID = BigInt(`0x${key.split('/')[1]}`).toString();
      assert.equal((await client.call('Lease/LeaseTimeToLive', { ID })).grantedTTL, '60');
      const { header } = await client.call('KV/Range', { key });
      for (const [request, expected] of [
        [{ name: 'a', lease: 12_345 }, /^2 etcdserver: requested lease not found/],
        [{ name: '\0lock', lease: ID }, /^3 .*reserved/],
        [{ name: 'n'.repeat(1020), lease: ID }, /^3 .*key is longer/],
        [{ name: 'a', lease: ID, value: 'v'.repeat(1_600_000) }, /^3 .*request is too large/],
      ] as const)
        assert.match(await outcome(client.call('Election/Campaign', request)), expected);
      assert.match(await client.start('Lock/Lock').next(), /^13 .*exactly one/);
      assert.equal((await client.call('KV/Range', { key })).header.revision, header.revision);
    },
  },
  {
    title: 'the JSON routes lock, campaign and observe, and a closed connection leaves the queue',
    run: async ({ client, ports: [port] }) => {
      const send = async (route: string, body?: object): Promise<Message> => {
        const response = await post(port, route, body);
        return { status: response.status, ...((await response.json()) as object) };
      };
      const [name, value] = [btoa('json'), btoa('value')];
      const { key } = await send('lock/lock', { name, lease: await grantLease(client) });
      const controller = new AbortController();
      post(port, 'lock/lock', { name }, controller.signal).catch(() => undefined);
      await waitForKeys(client, 'json', 2);
      controller.abort();
      await waitForKeys(client, 'json', 1);
      const campaign = send('election/campaign', { name, value });
      assert.equal((await send('lock/unlock', { key })).status, 200);
      const { leader } = await campaign;
      assert.equal((await send('election/leader', { name })).kv.value, value);
      assert.equal((await send('election/proclaim', { leader, value: name })).status, 200);
      const lines = (await post(port, 'election/observe', { name })).body?.getReader();
      const line = Buffer.from((await lines?.read())?.value ?? []).toString();
      assert.equal(JSON.parse(line).result.kv.value, name);
      await lines?.cancel();
      assert.equal((await send('election/resign', { leader })).status, 200);
      const { status, message, code } = await send('election/leader', { name });
      assert.deepEqual([status, message, code], [500, 'election: no leader', 2]);
      assert.equal(atob((await send('lock/lock')).key)[0], '/');
    },
  },
];
