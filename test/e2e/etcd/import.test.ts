import test from 'ava';
import { createCliRunner } from '../../fixtures/cli-runner.ts';
import { EtcdApiCluster } from '../../fixtures/etcd-api-cluster.ts';
import { EtcdClient, type Message } from '../../fixtures/etcd-client.ts';
import { EtcdServers } from '../../fixtures/etcd-servers.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { missingProgram, testUnless } from '../../fixtures/prerequisites.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { bytes } from './random-requests.ts';

const missing = missingProgram('etcd');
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
  return kvs.map(
    ({ key, value, lease }: Message) => `${key.toString('hex')} ${value.toString('hex')} ${lease}`,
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

importTest('import etcd --prefix copies only those keys and their leases', async t => {
  t.regex((await runImport('--prefix', 'app/')).text, /verified 3 keys .* and 1 leases/);
  t.regex((await runImport()).text, /already has 3 keys.*--replace/);
  t.regex((await runImport('--prefix', '', '--replace')).text, /--prefix is empty/);
  await put('other/leased', '', leaseId);
  t.regex((await runImport('--prefix', 'other/', '--replace')).text, /verified 1 keys/);
  t.is((await dump(target)).length, 4, 'a lease shared between prefixes keeps all its keys');
  await source.call('KV.DeleteRange', { key: bytes('other/leased') });
});

importTest(
  'import etcd copies one revision while etcd is being written, with lease IDs',
  async t => {
    await ours.cluster.send('PUT', '/v1/kv/stale', '1');
    let isImporting = true;
    const writing = (async () => {
      for (let count = 0; isImporting; count += 1) await put(`app/${count % 50}`, `${count}`);
    })();
    const { code, text } = await runImport('--replace', '--json');
    isImporting = false;
    await writing;
    t.is(code, 0, text);
    const result = JSON.parse(/\{.*\}/.exec(text)?.[0] ?? '');
    t.true((await dump(target)).join() === (await dump(source, result.etcd_revision)).join());
    t.is(result.leases, 2);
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
