import { createInterface } from 'node:readline';
import test from 'ava';
import { EtcdApiCluster } from '../../fixtures/etcd-api-cluster.ts';
import type { Message } from '../../fixtures/etcd-client.ts';
import { startKubeApiServer } from '../../fixtures/kube-apiserver.ts';
import { missingProgram, testUnless } from '../../fixtures/prerequisites.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { until } from '../../fixtures/until.ts';

const missing = missingProgram('kube-apiserver');
const kubernetesTest = testUnless(missing);
const scope = new TeardownScope();
let ours: EtcdApiCluster;
let kube: Awaited<ReturnType<typeof startKubeApiServer>>;

/** Secrets bypass the API server's cache, so their pages and watches come from the store. */
const secrets = '/api/v1/namespaces/default/secrets';
const configMaps = '/api/v1/namespaces/default/configmaps';
const range = (from: number, to: number) =>
  Array.from({ length: to - from }, (_, index) => `item-${100 + from + index}`);
const listNames = (items: Message[]) => items.map(({ metadata }) => metadata.name);

test.before(async t => {
  if (missing !== undefined) return;
  t.timeout(5 * 60_000);
  ours = await EtcdApiCluster.start(scope);
  const flags = [
    '--watch-cache-sizes=secrets#0',
    '--event-ttl=2s',
    '--etcd-compaction-interval=8s',
  ];
  kube = await startKubeApiServer(scope, ours.endpoints, flags);
});
test.after.always(() => scope.end());

/** Retries as controllers do, because a write to a killed server has an unknown outcome. */
async function create(path: string, name: string): Promise<void> {
  await until(`${name} to be created`, async () => {
    const { status } = await kube.send('POST', path, { metadata: { name } });
    return status === 201 || status === 409;
  });
}

async function watch(path: string): Promise<string[]> {
  const { resourceVersion } = (await kube.send('GET', path)).body.metadata;
  const input = await kube.open('GET', `${path}?watch=1&resourceVersion=${resourceVersion}`);
  const events: string[] = [];
  createInterface({ input })
    .on('line', line => {
      const { type, object } = JSON.parse(line);
      events.push(`${type} ${object.metadata?.name ?? object.message}`);
    })
    .on('error', () => undefined);
  return events;
}

kubernetesTest('watches deliver each change once, in order, across a leader kill', async t => {
  const watches = [await watch(secrets), await watch(configMaps)];
  const createAll = async (names: string[]) => {
    for (const name of names) await Promise.all([create(secrets, name), create(configMaps, name)]);
  };
  await createAll(range(0, 10));
  await ours.killLeader(() => createAll(range(10, 20)));
  await createAll(range(20, 30));
  for (const path of [secrets, configMaps]) await kube.send('DELETE', `${path}/item-129`);
  const expected = [...range(0, 30).map(name => `ADDED ${name}`), 'DELETED item-129'];
  await until('all events', () => watches.every(events => events.length >= expected.length));
  t.deepEqual(watches, [expected, expected]);
  t.deepEqual(listNames((await kube.send('GET', configMaps)).body.items), range(0, 29));
});

kubernetesTest('a paged list shows one revision while objects change', async t => {
  let page = (await kube.send('GET', `${secrets}?limit=10`)).body;
  t.is(page.metadata.remainingItemCount, 19);
  await Promise.all([kube.send('DELETE', `${secrets}/item-125`), create(secrets, 'item-200')]);
  const names = listNames(page.items);
  while (page.metadata.continue) {
    page = (await kube.send('GET', `${secrets}?limit=10&continue=${page.metadata.continue}`)).body;
    names.push(...listNames(page.items));
  }
  t.deepEqual(names, range(0, 29));
});

kubernetesTest('concurrent updates of a 1 MB object conflict, and one of them wins', async t => {
  const withData = (object: object, letter: string) => ({
    ...object,
    data: { blob: Buffer.alloc(1_000_000, letter).toString('base64') },
  });
  const created = await kube.send('POST', secrets, withData({ metadata: { name: 'large' } }, '-'));
  t.is(created.status, 201);
  const updates = ['a', 'b', 'c', 'd'].map(letter => withData(created.body, letter));
  const results = await Promise.all(
    updates.map(body => kube.send('PUT', `${secrets}/large`, body)),
  );
  t.deepEqual(
    results.map(({ status }) => Number(status)).sort((a, b) => a - b),
    [200, 409, 409, 409],
  );
  const winner = updates[results.findIndex(({ status }) => status === 200)];
  t.true((await kube.send('GET', `${secrets}/large`)).body.data.blob === winner?.data.blob);
});

kubernetesTest('events expire with their lease', async t => {
  const events = '/api/v1/namespaces/default/events';
  const event = { metadata: { name: 'brief' }, involvedObject: { namespace: 'default' } };
  t.is((await kube.send('POST', events, event)).status, 201);
  const isGone = async () => (await kube.send('GET', `${events}/brief`)).status === 404;
  await until('the event to expire', isGone, 60_000);
});

kubernetesTest('compaction expires old resource versions', async t => {
  const path = `${secrets}?limit=1&resourceVersion=2&resourceVersionMatch=Exact`;
  await until('a compaction', async () => (await kube.send('GET', path)).status === 410, 60_000);
  t.is((await kube.send('GET', '/readyz')).status, 200);
});
