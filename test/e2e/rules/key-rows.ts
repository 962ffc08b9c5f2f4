import { type Row, row, type Scene } from './row.ts';

const keys = ['a/1', 'a0', 'b'];
const stored = keys.map(key => `${key}=on`);

/** Returns the revision of the last write. */
async function putKeys({ client }: Scene): Promise<number> {
  let revision = 0;
  for (const key of keys) ({ revision } = await client.kv.text().put(key, 'on'));
  return revision;
}

const keyRow = {
  prepare: putKeys,
  list: async ({ client }: Scene) =>
    (await client.kv.text().list({ prefix: '' })).items.map(({ key, value }) => `${key}=${value}`),
  remains: stored,
  bullmq: { skip: 'it has no keys' },
} as const;

const bytes = (text: string): Buffer => Buffer.from(text);

export const keyRows: readonly Row[] = [
  row({
    title: 'a deletion of a prefix leaves the keys beside it',
    ...keyRow,
    http: () => ['DELETE', '/v1/kv?prefix=a/'],
    sdk: ({ client }) => client.kv.deleteRange({ prefix: 'a/' }),
    cli: () => ['kv', 'DEL', '--prefix', 'a/'],
    etcd: etcd => etcd.call('KV.DeleteRange', { key: bytes('a/'), range_end: bytes('a0') }),
    remains: stored.slice(1),
  }),
  row({
    title: 'a deletion of the empty prefix is refused',
    ...keyRow,
    http: () => ['DELETE', '/v1/kv?prefix='],
    sdk: ({ client }) => client.kv.deleteRange({ prefix: '' }),
    cli: () => ['kv', 'DEL', '--prefix', ''],
    etcd: etcd => etcd.call('KV.DeleteRange', { key: bytes(''), range_end: bytes('\0') }),
    refusal: { code: 'badParameter', reason: /to delete all keys|DEL needs|key is not provided/ },
  }),
  row({
    title: 'a deletion of a range without an end is refused',
    ...keyRow,
    http: () => ['DELETE', '/v1/kv?start=a'],
    sdk: ({ client }) => client.kv.deleteRange({ start: 'a' } as never),
    cli: () => ['kv', 'DEL', '--start', 'a'],
    etcd: { skip: 'without an end, it deletes one key' },
    refusal: { code: 'badParameter', reason: /\bend\b/ },
  }),
  row({
    title: 'an increment of a value that is no integer is refused',
    ...keyRow,
    http: () => ['POST', '/v1/kv/b/incr'],
    sdk: ({ client }) => client.kv.increment('b'),
    cli: () => ['kv', 'INCR', 'b'],
    etcd: { skip: 'it has no increment' },
    refusal: { code: 'notANumber', reason: /integer/ },
  }),
  row({
    title: 'a write with a lease that has ended is refused',
    ...keyRow,
    async prepare(scene) {
      await putKeys(scene);
      const { lease } = await scene.send<{ lease: number }>('POST', '/v1/leases', {
        ttlMs: 60_000,
      });
      await scene.send('DELETE', `/v1/leases/${lease}`);
      return lease;
    },
    http: lease => ['PUT', `/v1/kv/b?lease=${lease}`, {}],
    sdk: ({ client }, lease) => client.kv.text().put('b', 'off', { lease }),
    cli: lease => ['kv', 'SET', 'b', 'off', '--lease', `${lease}`],
    etcd: (etcd, lease) => etcd.call('KV.Put', { key: bytes('b'), value: bytes('off'), lease }),
    refusal: { code: 'leaseNotFound', reason: /lease/ },
  }),
  row({
    title: 'a compaction beyond the newest revision is refused',
    ...keyRow,
    prepare: async scene => (await putKeys(scene)) + 1000,
    http: revision => ['POST', '/v1/kv/compact', { revision }],
    sdk: { skip: 'it has no compaction' },
    cli: revision => ['kv', 'COMPACT', `${revision}`],
    etcd: (etcd, revision) => etcd.call('KV.Compact', { revision }),
    refusal: { code: 'futureRevision', reason: /revision/ },
  }),
  row({
    title: 'a read of a compacted revision is refused',
    ...keyRow,
    async prepare(scene) {
      const revision = await putKeys(scene);
      await scene.send('POST', '/v1/kv/compact', { revision });
      return revision - 1;
    },
    http: revision => ['GET', `/v1/kv/a0?revision=${revision}`],
    sdk: ({ client }, revision) => client.kv.get('a0', { revision }),
    cli: revision => ['kv', 'GET', 'a0', '--revision', `${revision}`],
    etcd: (etcd, revision) => etcd.call('KV.Range', { key: bytes('a0'), revision }),
    refusal: { code: 'forgotten', reason: /compacted|oldest/ },
  }),
];
