import { readdirSync, readFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import test from 'ava';
import { parse } from 'yaml';
import { parseConfiguration } from '../../src/config/cluster-configuration.ts';
import { readServerSettings } from '../../src/config/environment.ts';
import { captureAll, readPage } from '../docs/pages.ts';
import {
  chart,
  everyOption,
  find,
  findPodTemplate,
  listSecrets,
  type Manifest,
  render,
  renderText,
  testWithHelm,
} from './render.ts';
import { renderValuesSchema, valuesSchemaFile } from './values-schema.ts';

test("the chart's schema is up to date with the configuration's", t => {
  t.is(readFileSync(valuesSchemaFile, 'utf8'), renderValuesSchema(), 'run "npm run docs"');
});

testWithHelm(
  'the chart renders the same each time, without hooks, and looks up only its own StatefulSet',
  async t => {
    const rendering = await renderText(everyOption);
    t.is(await renderText(everyOption), rendering);
    t.notRegex(rendering, /helm\.sh\/hook/);
    const unstable = readdirSync(`${chart}/templates`).flatMap(
      name =>
        readPage(`${chart}/templates/${name}`).match(
          /\blookup\b.*?\$name|\blookup\b|\.Release\.(Is|Revision)/g,
        ) ?? [],
    );
    // One finds the old name of an alias, and one the size that `replicas: null` keeps.
    const lookup = 'lookup "apps/v1" "StatefulSet" .Release.Namespace $name';
    t.deepEqual(unstable, [lookup, lookup]);
  },
);

testWithHelm("a server's zone is its pod's label, and a pod without one starts too", async t => {
  const { env } = findPodTemplate(await render())['spec'].containers[0];
  const { name, valueFrom } = env.find((variable: Manifest) => /ZONE/.test(variable['name']));
  t.is(valueFrom.fieldRef.fieldPath, "metadata.labels['topology.kubernetes.io/zone']");
  // The kubelet passes a missing label as an empty value.
  const zones = ['eu-west-1a', ''].map(zone => readServerSettings(chart, { [name]: zone }).zone);
  t.deepEqual(zones, ['eu-west-1a', undefined]);
});

testWithHelm('a change of replicas changes nothing else', async t => {
  const rendering = await renderText(everyOption);
  for (const replicas of [0, 31]) {
    const expected = rendering.replace('replicas: 3\n', `replicas: ${replicas}\n`);
    t.is(await renderText({ ...everyOption, replicas }), expected);
  }
});

testWithHelm('settings reach a valid configuration, and change only the pod template', async t => {
  const settings = { timing: 'wan', limits: { memoryQuotaBytes: 2 ** 33 }, allowedHosts: ['a.b'] };
  const objects = await render({ settings, clusterDomain: 'example.org' });
  const document = JSON.parse(
    findPodTemplate(objects)['metadata'].annotations['gossip-raft/configuration'],
  );
  t.is(parseConfiguration(document).type, 'valid');
  t.like(document, { timing: 'wan', limits: settings.limits, security: { mode: 'require' } });
  t.is(document.statefulSet.address, 'gossip-raft-{ordinal}.gossip-raft.shop.svc.example.org:7051');
  t.deepEqual(document.allowedHosts.slice(-2), ['gossip-raft-api.shop.svc.example.org', 'a.b']);
  const [before, after] = [await render(), await render({ settings: { timing: 'wan' } })];
  const changed = after.filter((object, index) => !isDeepStrictEqual(object, before[index]));
  t.deepEqual(changed, [find(after, 'StatefulSet')]);
});

testWithHelm('the chart refuses wrong and unknown values, and names them', async t => {
  for (const [values, message] of [
    [{ replicaCount: 5 }, /replicaCount/],
    [{ replicas: -1 }, /\/replicas/],
    [{ replicas: 32 }, /\/replicas/],
    [{ replicas: '' }, /\/replicas/],
    [{ enabled: false }, /condition: gossip-raft.enabled/],
    [{ tls: { trustBundle: { key: 'ca.crt' } } }, /\/tls\/trustBundle/],
    [{ tls: { trustBundle: { configMap: '' } } }, /\/tls\/trustBundle/],
    [{ extraVolumes: [{ name: 'data', emptyDir: {} }] }, /extraVolumes: .* named "data"/],
    [{ backup: { ...everyOption.backup, extraVolumes: [{ name: 'ca' }] } }, /named "ca"/],
    [{ extraVolumeMounts: [{ name: 'a' }] }, /mountPath/],
    [{ job: { podLabels: { inject: false } } }, /\/job\/podLabels/],
    [{ image: { tag: '1' } }, /image/],
    [{ storage: { size: '10GB' } }, /\/storage\/size/],
    [{ resources: { limits: { memory: '2GB' } } }, /\/resources\/limits\/memory/],
    [{ resources: { limits: { memory: '256m' } } }, /\/resources\/limits\/memory/],
    [{ settings: { allowedHosts: ['https://a.b'] } }, /\/settings\/allowedHosts/],
    [{ settings: { allowedHosts: ['a.b:443'] } }, /\/settings\/allowedHosts/],
    [{ settings: { nodes: {} } }, /nodes/],
    [{ settings: { security: { mode: 'off' } } }, /security/],
    [{ settings: { limits: { bodyMaxByte: 1 } } }, /bodyMaxByte/],
    [{ settings: { limits: { bodyMaxBytes: 2 ** 25 } } }, /\/settings\/limits\/bodyMaxBytes/],
    [{ settings: { timing: 'slow' } }, /\/settings\/timing/],
    [{ tls: { issuerRef: { kind: 'Issuer' } } }, /\/tls\/issuerRef/],
    [{ tls: { existingSecret: 'a', issuerRef: { name: 'b' } } }, /not both/],
    [{ backup: { target: 'backups/', existingSecret: 'a' } }, /\/backup\/target/],
    [{ backup: { target: 's3://bucket/' } }, /needs backup.existingSecret/],
    [{ monitoring: { podMonitor: { enabled: true } } }, /needs existingSecret/],
  ] as const)
    await t.throwsAsync(renderText(values), { message }, JSON.stringify(values));
  await t.throwsAsync(renderText({}, '1.raft'), { message: /set fullnameOverride/ });
});

testWithHelm("the chart accepts the manual's values", async t => {
  const blocks = captureAll(readPage('docs/operations/kubernetes.md'), /^```yaml\n(.*?)^```/gms);
  const examples = blocks
    .map(block => parse(block))
    .filter(values => !(values.scrape_configs || values.dependencies || values.spec));
  t.true(examples.length >= 7);
  for (const values of examples) await t.notThrowsAsync(renderText(values));
});

testWithHelm('releases with long names share no object and no selector', async t => {
  const names = new Set<string>();
  const selectors = new Set<string>();
  for (const release of ['raft', `${'x'.repeat(52)}a`, `${'x'.repeat(52)}b`]) {
    for (const { kind, metadata, spec } of await render(everyOption, release)) {
      t.false(names.has(`${kind}/${metadata.name}`), metadata.name);
      names.add(`${kind}/${metadata.name}`);
      // Kubernetes appends 11 characters to a StatefulSet's name, and uses that as a label.
      t.true(metadata.name.length <= (kind === 'StatefulSet' ? 52 : 63), metadata.name);
      if (spec?.selector) selectors.add(JSON.stringify(spec.selector.matchLabels ?? spec.selector));
    }
  }
  t.is(selectors.size, 3 * ['servers', 'backup'].length);
});

testWithHelm(
  'only the Job mounts the CA key, and no account may read or change a Secret',
  async t => {
    const objects = await render(everyOption);
    const mounting = objects.filter(object =>
      JSON.stringify(object['spec'] ?? {}).includes('ca-key'),
    );
    t.deepEqual(
      mounting.map(({ kind }) => kind),
      ['Job'],
    );
    t.deepEqual(
      objects
        .flatMap(({ rules = [] }) => rules)
        .map(({ verbs, resources, resourceNames = '' }) =>
          `${verbs} ${resources} ${resourceNames}`.trim(),
        ),
      ['create secrets', 'get statefulsets/scale gossip-raft', 'list persistentvolumeclaims'],
    );
  },
);

testWithHelm('a new revision or host gives the certificate and the Job new names', async t => {
  const names = [];
  for (const values of [{}, { tls: { revision: 2 } }, { settings: { allowedHosts: ['a.b'] } }]) {
    const objects = await render(values);
    names.push(listSecrets(findPodTemplate(objects))[0], find(objects, 'Job')?.['metadata'].name);
  }
  t.is(new Set(names).size, 6);
});

testWithHelm('with an issuer and a token, a Certificate replaces the Job', async t => {
  const issuerRef = { name: 'raft-ca', kind: 'ClusterIssuer' };
  const objects = await render({ tls: { issuerRef }, adminToken: { existingSecret: 'own' } });
  t.is(find(objects, 'Job'), undefined);
  t.deepEqual(listSecrets(findPodTemplate(objects)), ['gossip-raft-tls', 'own']);
  const { spec } = find(objects, 'Certificate') ?? {};
  t.like(spec, { issuerRef, secretName: 'gossip-raft-tls', uris: ['gossip-raft://server/*'] });
  for (const name of ['gossip-raft-api.shop.svc', '*.gossip-raft.shop.svc', 'localhost'])
    t.true(spec.dnsNames.includes(name), name);
});

testWithHelm(
  'the alerts are those of alerts.yaml, and cover the job of the PodMonitor',
  async t => {
    const monitoring = { ...everyOption.monitoring, labels: { release: 'prometheus' } };
    const objects = await render({ monitoring });
    const [rules, monitor] = [find(objects, 'PrometheusRule'), find(objects, 'PodMonitor')];
    t.deepEqual(
      rules?.['spec'],
      parse(readPage('scripts/monitoring/alerts.yaml')),
      'run "npm run docs"',
    );
    t.like(monitor?.['spec'].podMetricsEndpoints[0], {
      tlsConfig: { serverName: 'gossip-raft-api', ca: { secret: { name: 'gossip-raft-ca' } } },
      relabelings: [{ targetLabel: 'job', replacement: 'gossip-raft/shop/gossip-raft' }],
    });
    for (const object of [rules, monitor]) t.is(object?.['metadata'].labels.release, 'prometheus');
  },
);
