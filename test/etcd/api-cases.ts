import assert from 'node:assert/strict';
import { until } from '../fixtures/until.ts';
import { type EtcdClient, type Message, outcome } from './etcd-client.ts';
import type { EtcdCase } from './etcd-servers.ts';

const prefix = (key: string) => ({ key: `${key}/`, range_end: `${key}0` });
const put = (key: string, value = '') => ({ request_put: { key, value } });
const keysOf = ({ kvs = [] }: Message): string[] => kvs.map(({ key }: Message) => key);
const revisionOf = async (client: EtcdClient): Promise<number> =>
  Number((await client.call('KV/Range', { key: 'a' })).header.revision);
const nested = (depth: number): object =>
  depth === 0 ? {} : { success: [{ request_txn: nested(depth - 1) }] };

const refusedRequests: readonly (readonly [string, object, string])[] = [
  ['KV/Range', {}, '3 key is not provided'],
  ['KV/Range', { key: 'a', sort_order: 9 }, '3 invalid sort option'],
  [
    'KV/Range',
    { key: 'a', revision: '9223372036854775807' },
    '11 mvcc: required revision is a future revision',
  ],
  ['KV/Put', { value: 'v' }, '3 key is not provided'],
  ['KV/Put', { key: 'absent', ignore_value: true }, '3 key not found'],
  ['KV/Put', { key: 'a', value: 'v', ignore_value: true }, '3 value is provided'],
  ['KV/Put', { key: 'a', lease: 1, ignore_lease: true }, '3 lease is provided'],
  ['KV/Put', { key: 'a', lease: '-9223372036854775808' }, '5 requested lease not found'],
  ['KV/Put', { key: '\0lock\0a' }, '3 keys that begin with byte 0 are reserved for locks'],
  ['KV/Put', { key: 'k'.repeat(1025) }, '3 key is longer than 1024 bytes'],
  ['KV/Put', { key: 'a', value: 'v'.repeat(1_600_000) }, '3 request is too large'],
  [
    'KV/Txn',
    { success: [put('a'), { request_txn: { failure: [put('a')] } }] },
    '3 duplicate key given in txn request',
  ],
  [
    'KV/Txn',
    { failure: [put('b'), { request_delete_range: { key: 'a', range_end: '\0' } }] },
    '3 duplicate key given in txn request',
  ],
  [
    'KV/Txn',
    { success: Array.from({ length: 129 }, (_, index) => put(`${index}`)) },
    '3 too many operations in txn request',
  ],
  [
    'KV/Txn',
    { success: [put('a'), { request_range: { key: 'a', revision: 1e9 } }] },
    '11 mvcc: required revision is a future revision',
  ],
  ['KV/Compact', { revision: 1e9 }, '11 mvcc: required revision is a future revision'],
  ['Lease/LeaseGrant', { TTL: 9_000_000_001 }, '11 too large lease TTL'],
  ['Lease/LeaseRevoke', { ID: 12_345 }, '5 requested lease not found'],
  ['Auth/Authenticate', { name: 'root' }, '9 authentication is not enabled'],
];

/** Cases for one server without security. They run in order. */
export const apiCases: readonly EtcdCase[] = [
  {
    title: 'a new store is at revision 1, and refused requests get etcd’s error and change nothing',
    run: async ({ client }) => {
      assert.equal(await revisionOf(client), 1);
      for (const [method, request, expected] of refusedRequests) {
        assert.equal(
          await outcome(client.call(method, request)),
          expected.replace(' ', ' etcdserver: '),
        );
      }
      assert.match(
        await outcome(client.put('a', 'v'.repeat(3_000_000))),
        /^8 grpc: received message larger/,
      );
      for (const hex of ['0a05', 'ff', '0affffffffff']) {
        assert.match(
          await outcome(client.callRaw('/etcdserverpb.KV/Put', Buffer.from(hex, 'hex'))),
          /^13 /,
        );
      }
      assert.equal(await revisionOf(client), 1);
    },
  },
  {
    title: 'unsupported calls return UNIMPLEMENTED and name our equivalent',
    run: async ({ client }) => {
      const expectations = {
        '/etcdserverpb.Maintenance/Snapshot': /^12 .*gossip-raft backup/,
        '/etcdserverpb.Cluster/MemberAdd': /^12 .*gossip-raft member/,
        '/etcdserverpb.KV/RangeStream': /^12 unknown method/,
      };
      for (const [path, expected] of Object.entries(expectations)) {
        assert.match(await outcome(client.callRaw(path, Buffer.alloc(0))), expected);
      }
    },
  },
  {
    title:
      'a nested transaction compares the earlier state, and each response has its own revision',
    run: async ({ client }) => {
      const revision = await revisionOf(client);
      const get = { request_range: { key: 'n' } };
      const isAbsent = { key: 'n', target: 'VERSION', result: 'EQUAL', version: 0 };
      const inner = { compare: [isAbsent], success: [get], failure: [put('never')] };
      const { responses } = await client.call('KV/Txn', {
        success: [get, put('n', '1'), { request_txn: inner }, get],
      });
      const [before, after] = [String(revision), String(revision + 1)];
      const kv = {
        key: 'n',
        create_revision: after,
        mod_revision: after,
        version: '1',
        value: '1',
      };
      const found = { header: { revision: after }, kvs: [kv], count: '1' };
      assert.deepEqual(responses, [
        { response_range: { header: { revision: before } } },
        { response_put: { header: { revision: after } } },
        { response_txn: { header: {}, succeeded: true, responses: [{ response_range: found }] } },
        { response_range: found },
      ]);
      assert.equal(await outcome(client.call('KV/Txn', nested(20))), 'ok');
    },
  },
  {
    title: 'a failed comparison returns a 1 MB value',
    run: async ({ client }) => {
      const value = '\xff'.repeat(1_000_000);
      await client.put('large', value);
      const { succeeded, responses } = await client.call('KV/Txn', {
        compare: [{ key: 'large', target: 'MOD', result: 'EQUAL', mod_revision: 0 }],
        success: [put('large')],
        failure: [{ request_range: { key: 'large' } }],
      });
      assert.equal(succeeded, undefined);
      assert.ok(responses[0].response_range.kvs[0].value === value);
    },
  },
  {
    title: 'a read of one key passes the expensive reads that its connection sent before it',
    run: async ({ client }) => {
      for (let batch = 0; batch < 50; batch += 1) {
        const success = Array.from({ length: 120 }, (_, index) => put(`wide/${batch}/${index}`));
        await client.call('KV/Txn', { success });
      }
      const compare = [{ ...prefix('wide'), target: 'VERSION', result: 'EQUAL', version: 1 }];
      let doneCount = 0;
      const expensive = Array.from({ length: 60 }, async () => {
        const { succeeded } = await client.call('KV/Txn', { compare });
        doneCount += 1;
        return succeeded;
      });
      await client.get('wide/0/0');
      assert.ok(doneCount < 50, `the read came after ${doneCount} expensive ones`);
      assert.deepEqual(new Set(await Promise.all(expensive)), new Set([true]));
      await client.call('KV/DeleteRange', prefix('wide'));
    },
  },
  {
    title:
      'a range without a limit returns every key, and limits, filters and sorting keep the count',
    run: async ({ client }) => {
      const keys = Array.from({ length: 12_000 }, (_, index) => `many/${10_000 + index}`);
      const batches = Array.from({ length: 100 }, (_, index) =>
        keys.slice(120 * index, 120 * index + 120),
      );
      await Promise.all(
        batches.map(batch => client.call('KV/Txn', { success: batch.map(key => put(key)) })),
      );
      const { header } = await client.put('many/10005', 'newest');
      const range = (fields: object) => client.call('KV/Range', { ...prefix('many'), ...fields });
      assert.deepEqual(keysOf(await range({ keys_only: true })), keys);
      const sorted = await range({ limit: 1, sort_target: 'MOD', sort_order: 'DESCEND' });
      assert.deepEqual(
        [keysOf(sorted), sorted.more, sorted.count],
        [['many/10005'], true, '12000'],
      );
      const filtered = await range({ limit: 1, min_mod_revision: header.revision });
      assert.deepEqual(
        [keysOf(filtered), filtered.more, filtered.count],
        [['many/10005'], undefined, '12000'],
      );
      const { deleted } = await client.call('KV/DeleteRange', prefix('many'));
      const past = await range({ revision: header.revision, count_only: true });
      assert.deepEqual(
        [deleted, past.count, Number(past.header.revision)],
        ['12000', '12000', Number(header.revision) + 1],
      );
    },
  },
  {
    title:
      'a lease keeps its chosen 64-bit ID in reads, keep-alives and the events of its revocation',
    run: async ({ client }) => {
      const ID = '-9007199254740993';
      assert.equal((await client.call('Lease/LeaseGrant', { ID, TTL: 60 })).ID, ID);
      assert.equal(
        await outcome(client.call('Lease/LeaseGrant', { ID, TTL: 60 })),
        '9 etcdserver: lease already exists',
      );
      await client.put('leased', 'v', { lease: ID });
      const { keys, grantedTTL } = await client.call('Lease/LeaseTimeToLive', { ID, keys: true });
      assert.deepEqual([keys, grantedTTL], [['leased'], '60']);
      assert.deepEqual((await client.call('Lease/LeaseLeases')).leases, [{ ID }]);
      const keepAlive = client.open('Lease/LeaseKeepAlive');
      keepAlive.call.write({ ID });
      keepAlive.call.end({ ID: 404 });
      assert.deepEqual(
        [(await keepAlive.next()).TTL, (await keepAlive.next()).TTL, await keepAlive.next()],
        ['60', undefined, '0'],
      );
      const { header } = await client.call('Lease/LeaseRevoke', { ID });
      const watch = client.open('Watch/Watch');
      await watch.next({
        create_request: { key: 'leased', start_revision: header.revision, prev_kv: true },
      });
      const [{ type, kv, prev_kv }] = (await watch.next()).events;
      assert.deepEqual(
        [type, kv, prev_kv.lease],
        ['DELETE', { key: 'leased', mod_revision: header.revision }, ID],
      );
      assert.equal((await client.call('Lease/LeaseTimeToLive', { ID })).TTL, '-1');
      watch.call.cancel();
    },
  },
  {
    title: 'a progress response follows every earlier event, even if the client reads slowly',
    run: async ({ client }) => {
      const start_revision = (await revisionOf(client)) + 1;
      for (let index = 0; index < 8; index += 1)
        await client.put(`slow/${index}`, 'v'.repeat(600_000));
      const watch = client.open('Watch/Watch');
      watch.call.write({ create_request: { ...prefix('slow'), start_revision } });
      watch.call.write({ progress_request: {} });
      const revisions: number[] = [];
      let response = await watch.next();
      for (; response.watch_id !== '-1'; response = await watch.next()) {
        assert.equal(typeof response, 'object');
        revisions.push(
          ...(response.events ?? []).map(({ kv }: Message) => kv.mod_revision - start_revision),
        );
      }
      assert.deepEqual(revisions, [0, 1, 2, 3, 4, 5, 6, 7]);
      assert.equal(Number(response.header.revision), start_revision + 7);
      watch.call.cancel();
    },
  },
  {
    title:
      'a watch can start at the compacted revision, and an earlier start leaves the stream open',
    run: async ({ client }) => {
      const revision = Number((await client.put('compacted', '1')).header.revision);
      await client.call('KV/Compact', { revision });
      const compacted = '11 etcdserver: mvcc: required revision has been compacted';
      assert.equal(await outcome(client.call('KV/Compact', { revision })), compacted);
      assert.equal(await outcome(client.get('compacted', { revision: revision - 1 })), compacted);
      const watch = client.open('Watch/Watch');
      await watch.next({ create_request: { key: 'compacted', start_revision: revision - 1 } });
      const { canceled, compact_revision } = await watch.next();
      assert.deepEqual([canceled, Number(compact_revision)], [true, revision]);
      const { watch_id } = await watch.next({
        create_request: { key: 'compacted', start_revision: revision },
      });
      assert.deepEqual([watch_id, (await watch.next()).events[0].kv.value], ['1', '1']);
      for (const create_request of [
        { key: 'a', watch_id },
        { key: 'b', range_end: 'a' },
      ]) {
        const refusal = await watch.next({ create_request });
        assert.deepEqual([refusal.watch_id, refusal.created, refusal.canceled], ['-1', true, true]);
      }
      assert.equal((await watch.next({ cancel_request: { watch_id } })).canceled, true);
      watch.call.cancel();
    },
  },
  {
    title: 'each of 1,000 watchers on one stream gets exactly its own events',
    run: async ({ client }) => {
      const watch = client.open('Watch/Watch');
      const ids = Array.from({ length: 1000 }, (_, id) => id);
      for (const id of ids) {
        watch.call.write({
          create_request: id % 2 === 0 ? { key: `w${id % 100}/k` } : prefix(`w${id % 100}`),
        });
      }
      await until('the watchers', () => watch.responses.length === ids.length);
      watch.responses.length = 0;
      await Promise.all(ids.slice(0, 100).map(id => client.put(`w${id}/k`)));
      watch.call.write({ progress_request: {} });
      await until('the progress response', () => watch.responses.at(-1)?.watch_id === '-1');
      const received = watch.responses.flatMap(({ watch_id = '0', events = [] }) =>
        events.map(({ kv }: Message) => `${watch_id} ${kv.key}`),
      );
      assert.equal(received.length, ids.length);
      assert.deepEqual(new Set(received), new Set(ids.map(id => `${id} w${id % 100}/k`)));
      watch.call.cancel();
    },
  },
  {
    title: 'a revision above 1.5 MiB arrives in fragments if the watcher allows them',
    run: async ({ client }) => {
      for (const key of ['f/1', 'f/2']) await client.put(key, 'v'.repeat(900_000));
      const watch = client.open('Watch/Watch');
      await watch.next({ create_request: { ...prefix('f'), prev_kv: true, fragment: true } });
      await client.call('KV/DeleteRange', prefix('f'));
      const fragments = [await watch.next(), await watch.next()];
      assert.deepEqual(
        fragments.map(({ fragment, events }) => [fragment, events.length]),
        [
          [true, 1],
          [undefined, 1],
        ],
      );
      watch.call.cancel();
    },
  },
];
