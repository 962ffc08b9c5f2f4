import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { readCodeBlocks } from '../docs/pages.ts';
import { missingProgram, testUnless } from '../fixtures/prerequisites.ts';
import { missingRelease } from '../fixtures/release-build.ts';
import { createFolder, createParent, extractReleasedChart } from './folders.ts';
import {
  chart,
  everyOption,
  find,
  findPodTemplate,
  type Manifest,
  render,
  renderText,
  testWithHelm,
} from './render.ts';

/* The chart under a parent chart, beside other tools, and as the successor of a released one. */

const testWithRelease = testUnless(missingProgram('helm') ?? missingRelease('0.9.0'));

const listNames = (objects: readonly Manifest[], kind: string): string[] =>
  objects.filter(object => object['kind'] === kind).map(({ metadata }) => metadata.name);
/** Returns the pod templates of the servers, the backup and the Job. */
const listPods = (objects: readonly Manifest[]): Manifest[] =>
  ['StatefulSet', 'Deployment', 'Job'].map(kind => find(objects, kind)?.['spec'].template);
const findVolume = (pod: Manifest | undefined, name: string): Manifest | undefined =>
  pod?.['spec'].volumes.find((volume: Manifest) => volume['name'] === name);

/** Returns what an upgrade must keep. A Job's whole specification is immutable. */
function selectPermanent({ kind, metadata, spec = {}, roleRef }: Manifest): object {
  const { selector, serviceName, podManagementPolicy, volumeClaimTemplates, clusterIP } = spec;
  const fields = { selector, serviceName, podManagementPolicy, volumeClaimTemplates, clusterIP };
  const secrets = JSON.stringify(spec).match(/"secretName":"[^"]+"/g);
  return { kind, name: metadata.name, roleRef, secrets, ...(kind === 'Job' ? spec : fields) };
}

testWithRelease('the objects of 0.9.0 keep their names and their immutable fields', async t => {
  const released = extractReleasedChart(t);
  const podValues = {
    podLabels: { a: 'b' },
    podAnnotations: { c: 'd' },
    imagePullSecrets: [{ name: 'e' }],
  };
  for (const [release, values] of [
    ['gossip-raft', {}],
    ['my-gossip-raft-1', { ...everyOption, ...podValues }],
    ['shop', { tls: { issuerRef: { name: 'ca' } }, storage: { className: 'fast' } }],
    ['x'.repeat(53), everyOption],
    ['shop', { fullnameOverride: 'raft' }],
  ] as const) {
    const [before, after] = [
      await render(values, release, released),
      await render(values, release),
    ];
    t.deepEqual(after.map(selectPermanent), before.map(selectPermanent), release);
  }
});

testWithRelease("the chart renders with only 0.9.0's values, as under --reuse-values", async t => {
  const [released, folder] = [extractReleasedChart(t), createFolder(t)];
  cpSync(chart, folder, { recursive: true });
  cpSync(join(released, 'values.yaml'), join(folder, 'values.yaml'));
  t.is(await renderText(everyOption, 'shop', folder), await renderText(everyOption, 'shop'));
});

testWithHelm("a parent's condition switches the chart, whose names stay the same", async t => {
  const parent = createParent(t, [{ condition: 'gossip-raft.enabled' }]);
  const renderIf = (enabled: boolean) => render({ 'gossip-raft': { enabled } }, 'shop', parent);
  t.deepEqual(await renderIf(true), await render({}, 'shop'));
  t.deepEqual((await renderIf(false)).filter(Boolean), []);
});

testWithHelm('each alias has its own objects, also if the release names both', async t => {
  const parent = createParent(t, [{ alias: 'orders' }, { alias: 'Job_Queue' }, { alias: 'shop' }]);
  const objects = await render({ orders: everyOption, shop: everyOption }, 'shop-orders', parent);
  t.deepEqual(
    listNames(objects, 'StatefulSet').sort((a, b) => a.localeCompare(b)),
    ['shop-orders-job-queue', 'shop-orders-orders', 'shop-orders-shop'],
  );
  const names = objects.map(({ kind, metadata }) => `${kind}/${metadata.name}`);
  t.is(new Set(names).size, names.length);
});

testWithHelm("an alias gives valid names, and none that another alias's objects have", async t => {
  const renderAlias = (alias: string, values = {}) =>
    render({ [alias]: values }, 'shop', createParent(t, [{ alias }]));
  t.deepEqual(listNames(await renderAlias('db_'), 'StatefulSet'), ['shop-db']);
  for (const alias of ['orders-api', 'orders_Backup', 'orders-secrets'])
    await t.throwsAsync(renderAlias(alias), { message: /or set fullnameOverride/ });
  const renamed = await renderAlias('orders-api', { fullnameOverride: 'raft' });
  t.deepEqual(listNames(renamed, 'StatefulSet'), ['raft']);
});

testWithHelm("the manual's parent chart renders, and fullnameOverride keeps a name", async t => {
  const [block] = readCodeBlocks('docs/operations/kubernetes.md', 'Under a parent chart');
  const parent = createParent(t, parse(block).dependencies);
  const objects = await render(
    { orders: { fullnameOverride: 'shop-gossip-raft' } },
    'shop',
    parent,
  );
  const expected = await render({}, 'shop');
  Object.assign(find(expected, 'StatefulSet')?.['metadata'].annotations, {
    'gossip-raft/alias': 'orders',
  });
  t.deepEqual(objects, expected);
});

testWithHelm(
  'global.imageRegistry applies to all pods, unless the image names a registry',
  async t => {
    for (const [image, expected] of [
      [undefined, 'mirror.example.com/gossip-raft'],
      ['gossip-raft:1.2', 'mirror.example.com/gossip-raft:1.2'],
      ['team/gossip-raft:1', 'mirror.example.com/team/gossip-raft:1'],
      ['registry.example.com/gossip-raft', 'registry.example.com/gossip-raft'],
      ['localhost:5000/gossip-raft', 'localhost:5000/gossip-raft'],
    ]) {
      const global = { imageRegistry: 'mirror.example.com' };
      for (const pod of listPods(await render({ ...everyOption, image, global })))
        t.is(pod['spec'].containers[0].image, expected);
    }
  },
);

testWithHelm("global.imagePullSecrets adds to all pods' own, as names or objects", async t => {
  const global = { imagePullSecrets: ['a', 'b', { name: 'c' }] };
  const values = { global, 'gossip-raft': { ...everyOption, imagePullSecrets: [{ name: 'b' }] } };
  for (const pod of listPods(await render(values, 'shop', createParent(t, [{}]))))
    t.deepEqual(pod['spec'].imagePullSecrets, [{ name: 'b' }, { name: 'a' }, { name: 'c' }]);
});

testWithHelm('the servers and the backup each get their own further volumes', async t => {
  const mount = (name: string) => ({
    extraVolumes: [{ name, configMap: { name: '{{ .Release.Name }}: x' } }],
    extraVolumeMounts: [{ name, mountPath: `/${name}` }],
  });
  const [forServers, forBackup] = [mount('machines'), mount('s3')];
  const values = { ...everyOption, ...forServers, backup: { ...everyOption.backup, ...forBackup } };
  const expected = listPods(await render(everyOption));
  for (const [index, { extraVolumes, extraVolumeMounts }] of [forServers, forBackup].entries()) {
    expected[index]?.['spec'].volumes.push(...extraVolumes);
    expected[index]?.['spec'].containers[0].volumeMounts.push(...extraVolumeMounts);
  }
  t.deepEqual(listPods(await render(values)), expected);
});

testWithHelm("the Job's annotations and labels override those of all pods", async t => {
  const mesh = (inject: string) => ({
    podAnnotations: { inject, [`only-${inject}`]: 'x' },
    podLabels: { inject, 'app.kubernetes.io/name': 'other' },
  });
  const shared = { ...everyOption, ...mesh('true') };
  const [before, after] = [await render(shared), await render({ ...shared, job: mesh('false') })];
  t.deepEqual(listPods(after).slice(0, 2), listPods(before).slice(0, 2));
  t.like(listPods(after)[2]?.['metadata'], {
    annotations: { inject: 'false', 'only-true': 'x', 'only-false': 'x' },
    labels: { inject: 'false', 'app.kubernetes.io/name': 'gossip-raft-secrets' },
  });
  t.notDeepEqual(listNames(after, 'Job'), listNames(before, 'Job'));
});

testWithHelm('the servers, the backup and Prometheus all trust the bundle', async t => {
  for (const key of [undefined, 'roots.pem']) {
    const tls = { existingSecret: 'own', trustBundle: { configMap: 'trust', key } };
    const objects = await render({ ...everyOption, tls });
    const source = { name: 'trust', key: key ?? 'ca.crt' };
    const mountAs = (path: string) => ({ name: 'trust', items: [{ key: source.key, path }] });
    t.deepEqual(findVolume(findPodTemplate(objects), 'tls')?.['projected'], {
      defaultMode: 0o440,
      sources: [{ secret: { name: 'own' } }, { configMap: mountAs('ca.pem') }],
    });
    t.deepEqual(findVolume(listPods(objects)[1], 'ca'), {
      name: 'ca',
      configMap: mountAs('ca.crt'),
    });
    const [{ tlsConfig }] = find(objects, 'PodMonitor')?.['spec'].podMetricsEndpoints ?? [];
    t.deepEqual(tlsConfig.ca, { configMap: source });
  }
});
