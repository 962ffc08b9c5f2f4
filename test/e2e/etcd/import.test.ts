import { join } from 'node:path';
import test from 'ava';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { EtcdImport } from '../../../src/etcd/import/import-etcd.ts';
import { EtcdSource } from '../../../src/etcd/import/source.ts';
import { connect, keyRange } from '../../../src/sdk/client.ts';
import { createCliRunner } from '../../fixtures/cli-runner.ts';
import { EtcdApiCluster } from '../../fixtures/etcd-api-cluster.ts';
import { EtcdClient, type Message } from '../../fixtures/etcd-client.ts';
import { EtcdServers } from '../../fixtures/etcd-servers.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { missingEtcd } from '../../fixtures/installed-programs.ts';
import { testUnless } from '../../fixtures/prerequisites.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { bytes } from './random-requests.ts';

const missing = missingEtcd();
const importTest = testUnless(missing);
const scope = new TeardownScope();
const leaseId = '-9007199254740993';
const allKeys = { key: bytes('\0'), range_end: bytes('\0') };
let ours: EtcdApiCluster;
let source: EtcdClient;
let target: EtcdClient;
let endpoint: string;
const cli = createCliRunner(() => ours.cluster);
const runImport = (...flags: string[]) => cli.run('import', 'etcd', endpoint, ...flags);

test.before(async () => {
  if (missing !== undefined) return;
  const etcd = await EtcdServers.start(1);
  scope.teardown(() => etcd.stop());
  ours = await EtcdApiCluster.start(scope, { count: 1 });
  await etcd.waitUntilHealthy();
  endpoint = etcd.clientUrl(0);
  [source, target] = [
    new EtcdClient(new URL(endpoint).host),
    new EtcdClient(ours.endpoints[0] ?? ''),
  ];
  for (const client of [source, target]) scope.teardown(() => client.close());
  await source.call('Lease.LeaseGrant', { ID: leaseId, TTL: 900 });
  await source.call('Lease.LeaseGrant', { ID: 77, TTL: 800 });
  await put('app/leased', '', leaseId);
  await put('app/\xff\0binary', '\0\xfe');
  await put('app/large', 'x'.repeat(1_400_000));
  for (const batch of [1, 2, 3]) {
    const success = Array.from({ length: 700 }, (_, index) => ({
      request_put: { key: bytes(`bulk/${batch}/${index}`), value: bytes(`${index}`) },
    }));
    await source.call('KV.Txn', { success });
  }
});
test.after.always(() => scope.end());

const put = (key: string, value: string, lease = '0') =>
  source.call('KV.Put', { key: bytes(key), value: bytes(value), lease });

async function dump(client: EtcdClient, revision = 0): Promise<string[]> {
  const { kvs } = await client.call('KV.Range', { ...allKeys, revision });
  return kvs.map(({ key, value, lease, version, create_revision, mod_revision }: Message) =>
    [
      key.toString('hex'),
      value.toString('hex'),
      lease,
      version,
      create_revision,
      mod_revision,
    ].join(' '),
  );
}

importTest('import etcd refuses unsupported keys before it writes anything', async t => {
  const unsupported = ['\0zero', 'k'.repeat(1025)];
  for (const key of unsupported) await put(key, '');
  const { code, text } = await runImport();
  t.is(code, 1);
  t.regex(text, /2 keys begin with byte 0 or exceed 1024 bytes.*Nothing was changed/);
  t.deepEqual(await dump(target), []);
  for (const key of unsupported) await source.call('KV.DeleteRange', { key: bytes(key) });
});

importTest("import etcd refuses the cluster's own etcd port", async t => {
  const { text } = await cli.run('import', 'etcd', ours.endpoints[0] ?? '', '--replace');
  t.regex(text, /this cluster's own etcd port.*Nothing was changed/);
});

importTest(
  'import etcd reaches the revision of etcd, and ends the watches that it passes',
  async t => {
    for (const key of ['vote/b', 'vote/a', 'vote/b']) await put(key, 'x');
    const watch = async (start_revision: number) => {
      const responses: Message[] = [];
      const stream = target.stream('Watch.Watch').on('error', () => undefined);
      t.teardown(() => stream.cancel());
      stream.on('data', response => responses.push(response));
      stream.write({ create_request: { key: bytes('vote/a'), start_revision } });
      await until('the watch', () => responses.shift());
      return () => until('a response', () => responses.shift());
    };
    const open = await watch(0);
    t.regex((await runImport('--prefix', 'vote/')).text, /verified 2 keys .* revision \d+\s*$/);
    const range = { key: bytes('vote/'), range_end: bytes('vote0') };
    const [expected, actual] = await Promise.all(
      [source, target].map(c => c.call('KV.Range', range)),
    );
    t.deepEqual(actual.kvs, expected.kvs);
    t.is(actual.header.revision, expected.header.revision);
    const next = Number(expected.header.revision) + 1;
    t.like(await open(), { canceled: true, compact_revision: String(next) });
    const resumed = await watch(next);
    await target.call('KV.DeleteRange', range);
    t.is((await resumed()).events[0].kv.mod_revision, String(next));
    await source.call('KV.DeleteRange', range);
  },
);

importTest('import etcd of an empty range still reaches the revision of etcd', async t => {
  for (let count = 0; count < 5; count += 1) await source.call('KV.Put', { key: bytes('gone') });
  const { header } = await source.call('KV.DeleteRange', { key: bytes('gone') });
  t.regex((await runImport('--prefix', 'gone')).text, /verified 0 keys/);
  t.is((await target.call('KV.Range', allKeys)).header.revision, header.revision);
});

importTest(
  'import etcd refuses an unrelated lease with the same ID before it deletes keys',
  async t => {
    const range = { key: bytes('clash/'), range_end: bytes('clash0') };
    await target.call('KV.Put', { key: bytes('clash/old') });
    await target.call('Lease.LeaseGrant', { ID: 4243, TTL: 600 });
    const { lease: nativeId } = JSON.parse(
      (
        await ours.cluster.send('POST', '/v1/leases', '{"ttlMs":600000}', {
          'content-type': 'application/json',
        })
      ).body,
    );
    for (const ID of [4243, nativeId]) {
      await source.call('Lease.LeaseGrant', { ID, TTL: 3600 });
      await put('clash/new', '', String(ID));
      const { text } = await runImport('--prefix', 'clash/', '--replace');
      t.regex(text, new RegExp(`leases with the ID ${ID.toString(16)};.*No key was changed`));
      t.like((await target.call('KV.Range', range)).kvs, [{ key: bytes('clash/old') }]);
      for (const client of [source, target]) await client.call('Lease.LeaseRevoke', { ID });
    }
    t.regex((await runImport('--prefix', 'clash/', '--replace')).text, /--replace deleted 1 keys/);
  },
);

importTest(
  'without a grant on all keys, import etcd renumbers the keys only on request, and keeps the order of locks',
  async t => {
    const lockKeys = ['app/lock/4d', `app/lock/${BigInt(leaseId).toString(16)}`] as const;
    await put(lockKeys[0], '', '77');
    await put(lockKeys[1], '', leaseId);
    const secured = await TestCluster.start(t, { count: 1, security: 'require' });
    const { run } = createCliRunner(() => secured);
    const [admin, tokenFile] = [secured.security.tokenFile, join(secured.folder, 'app.token')];
    await run('role', 'put', 'app', 'keys:read:app/', 'keys:write:app/', '--token-file', admin);
    await run('user', 'add', 'app', 'app', '--token-file', admin);
    await run('token', 'create', 'app', '--out', tokenFile, '--token-file', admin);
    const flags = ['--prefix', 'app/', '--token-file', tokenFile];
    const refusal = await run('import', 'etcd', endpoint, ...flags);
    t.is(refusal.code, 1);
    t.regex(refusal.text, /lacks keys:write on all keys.*--allow-renumbering.*Nothing was changed/);
    const { code, text } = await run('import', 'etcd', endpoint, ...flags, '--allow-renumbering');
    t.is(code, 0, text);
    t.regex(text, /verified 5 keys .* without their revisions/);
    const client = connect({
      config: join(secured.folder, 'client.json'),
      token: secured.security.adminToken,
    });
    t.teardown(() => client.close());
    const query = keyRange({
      start: encodeUtf8('app/lock/'),
      end: encodeUtf8('app/lock0'),
      limit: 2,
    });
    const [waiter, holder] = (
      await client.query('keys.range', query, { consistency: 'lease' }, 30_000)
    ).answer.items;
    t.true(
      holder !== undefined && waiter !== undefined && holder.createRevision < waiter.createRevision,
    );
    for (const key of lockKeys) await source.call('KV.DeleteRange', { key: bytes(key) });
  },
);

importTest('import etcd --prefix copies only those keys and their leases', async t => {
  t.regex((await runImport('--prefix', 'app/')).text, /verified 3 keys .* and 1 leases/);
  t.regex((await runImport()).text, /already has 3 keys.*--replace/);
  t.regex((await runImport('--prefix', '', '--replace')).text, /--prefix is empty/);
  await put('other/leased', '', leaseId);
  t.regex((await runImport('--prefix', 'other/', '--replace')).text, /verified 1 keys/);
  t.is((await dump(target)).length, 4, 'a lease shared between prefixes keeps all its keys');
  await source.call('KV.DeleteRange', { key: bytes('other/leased') });
});

/** Imports the keys below `live/`, and changes etcd once the command has begun to copy them. */
async function importDuring(change: () => Promise<unknown>) {
  const etcd = new EtcdSource({ address: new URL(endpoint).host });
  const client = connect({ config: join(ours.cluster.folder, 'client.json') });
  const scan = etcd.scan.bind(etcd);
  etcd.scan = async function* (bounds, revision, withValues) {
    if (withValues) await change();
    yield* scan(bounds, revision, withValues);
  };
  const options = { replaces: true, allowsRenumbering: false, allowsWrites: false };
  const prefix = encodeUtf8('live/');
  try {
    return await new EtcdImport(etcd, client, { ...options, prefix, onProgress() {} }).run();
  } finally {
    etcd.close();
    await client.close();
  }
}

importTest(
  'import etcd fails if a key in its range is written or deleted meanwhile, unless its lease ends',
  async t => {
    await source.call('Lease.LeaseGrant', { ID: 5151, TTL: 600 });
    for (const key of ['live/a', 'live/b']) await put(key, '');
    for (const key of ['live/lock', 'live/member']) await put(key, '', '5151');
    const remove = (key: string) => () => source.call('KV.DeleteRange', { key: bytes(key) });
    for (const [change, message] of [
      [() => put('live/a', 'changed'), /"live\/a" was written/],
      [() => put('live/new', ''), /"live\/new" was written/],
      [remove('live/b'), /a key was deleted/],
      [remove('live/lock'), /a key was deleted/],
    ] as const)
      await t.throwsAsync(importDuring(change), { message });
    const harmless = async () => {
      await put('elsewhere', '');
      await source.call('Lease.LeaseRevoke', { ID: 5151 });
    };
    t.like(await importDuring(harmless), { keys: 3, missedChange: undefined });
  },
);

importTest(
  'while etcd is being written, import etcd needs --allow-writes, and copies one revision with lease IDs',
  async t => {
    await ours.cluster.send('PUT', '/v1/kv/stale', '1');
    let isImporting = true;
    const writing = (async () => {
      for (let count = 0; isImporting; count += 1) await put(`app/${count % 50}`, `${count}`);
    })();
    const refusal = await runImport('--replace');
    const { code, text } = await runImport('--replace', '--allow-writes', '--json');
    isImporting = false;
    await writing;
    t.is(refusal.code, 1);
    t.regex(refusal.text, /etcd changed during the import.*--allow-writes.*copy is incomplete/);
    t.regex(text, /warning: the copy lacks changes/);
    t.is(code, 0, text);
    const result = JSON.parse(/\{.*\}/.exec(text)?.[0] ?? '');
    t.true((await dump(target)).join() === (await dump(source, result.etcd_revision)).join());
    t.like(result, { leases: 2, revisions_kept: true, etcd_changed: true });
    t.like(await target.call('Lease.LeaseTimeToLive', { ID: leaseId, keys: true }), {
      grantedTTL: '900',
      keys: [bytes('app/leased')],
    });
    t.like(await target.call('Lease.LeaseTimeToLive', { ID: 77 }), { grantedTTL: '800' });
  },
);

importTest(
  'import etcd explains an unreachable endpoint and logs in to a secured etcd',
  async t => {
    const unreachable = await cli.run(
      'import',
      'etcd',
      `127.0.0.1:${await freePorts(1)}`,
      '--replace',
    );
    t.regex(unreachable.text, /cannot read from etcd at .*check the address.*Nothing was changed/);
    await source.call('Auth.UserAdd', { name: 'root', password: 'secret' });
    await source.call('Auth.UserGrantRole', { user: 'root', role: 'root' });
    await source.call('Auth.AuthEnable');
    t.regex((await runImport('--replace')).text, /check --etcd-user and ETCDCTL_PASSWORD/);
    process.env['ETCDCTL_PASSWORD'] = 'secret';
    t.regex((await runImport('--replace', '--etcd-user', 'root')).text, /copied and verified/);
  },
);
