import test from 'ava';
import { buildManifests } from '../../../../src/orchestrator/drivers/kubernetes/manifest.ts';
import { toName } from '../../../../src/orchestrator/drivers/kubernetes/names.ts';
import { objectSchema } from '../../../../src/orchestrator/drivers/kubernetes/objects.ts';
import { findExit } from '../../../../src/orchestrator/drivers/kubernetes/pod-status.ts';
import { readFiles } from '../../compose/projects.ts';
import { permissiveAllowList as allow, elaborateUnit } from '../elaborate-unit.ts';

function build(unit: object, { node = 'n0', replica = 0 } = {}) {
  const spec = { instance: 'one', epoch: 7, deployment: 'shop', unit: 'web', replica };
  const owner = { cluster: 'test', node, folder: `/data/${node}` };
  return buildManifests({ ...spec, content: JSON.stringify(unit) }, { owner, allow });
}
const buildService = (fields: object) =>
  build({ services: [{ name: 'web', image: 'app', ...fields }] });

test('a pod escapes variable references, keeps non-ASCII text and starts dependencies first', t => {
  const pod = build(elaborateUnit).workload.spec.template.spec;
  t.is(pod.terminationGracePeriodSeconds, 90);
  t.like(pod.containers[0], {
    ...{ args: ['echo $$(date) $$$$ naïve'], workingDir: '/srv' },
    readinessProbe: { exec: { command: ['check', '$$(A)'] }, periodSeconds: 3, timeoutSeconds: 1 },
    securityContext: { runAsUser: 1000, runAsGroup: 100, allowPrivilegeEscalation: false },
  });
  t.deepEqual(
    pod.containers[0]?.env.filter(({ name }) => !name.startsWith('SERVICE_')),
    [
      { name: 'WORD', value: 'café $$(HOME)' },
      { name: 'PORT', value: '3000' },
    ],
  );
  t.like(pod.initContainers, [
    { name: 'db', restartPolicy: 'Always', startupProbe: { failureThreshold: 10 } },
    { name: toName('1-migrate'), restartPolicy: undefined },
  ]);
});

test('a service of a Compose file is a Job unless it always restarts', t => {
  const file = `x-service-type: Kubernetes
services:
  web: {image: app, restart: always}
  once: {image: app, restart: "no"}`;
  const { units } = readFiles(t, { 'compose.yaml': file });
  t.deepEqual(
    Object.fromEntries(units.map(({ name, spec }) => [name, build(spec).workload.kind])),
    { web: 'Deployment', once: 'Job' },
  );
});

test('names that differ only in characters that Kubernetes forbids stay different', t => {
  const long = 'a'.repeat(80);
  const names = ['a-b', 'a_b', 'a.b', 'A-b', '1', '_', `${long}1`, `${long}2`].map(toName);
  t.is(new Set(names).size, names.length);
  for (const name of names) t.regex(name, /^[a-z]([a-z0-9-]{0,61}[a-z0-9])?$/);
});

test('a claim is the same on every server, and is shared by replicas only if the volume is', t => {
  const getClaim = (unit: object, options = {}) => build(unit, options).claims[0]?.metadata.name;
  const shared = { ...elaborateUnit, sharedVolumes: elaborateUnit.volumes };
  t.is(getClaim(elaborateUnit, { node: 'n1' }), getClaim(elaborateUnit));
  t.not(getClaim(elaborateUnit, { replica: 1 }), getClaim(elaborateUnit));
  t.is(getClaim(shared, { replica: 1 }), getClaim(shared));
});

test('settings that a pod cannot express are refused or reported, and opt-ins are enforced', t => {
  t.throws(() => buildService({ user: 'www' }), { message: /requires a numeric user ID/ });
  t.throws(() => buildService({ namespaces: { network: 'none' } }), { message: /not support/ });
  t.throws(() => buildService({ namespaces: { network: 'host' } }), { message: /hostNetwork/ });
  t.deepEqual(buildService({ pidsMax: 5 }).warnings, [
    'web: the Kubernetes driver ignores pids_limit',
  ]);
});

test('an exit names the service and the reason that Kubernetes gives', t => {
  const workload = objectSchema.parse(build(elaborateUnit).workload);
  const explain = (status: object) =>
    findExit(workload, objectSchema.parse({ kind: 'Pod', metadata: { name: 'p' }, status }))
      ?.message;
  const migrate = (exitCode: number) => ({
    initContainerStatuses: [{ name: toName('1-migrate'), state: { terminated: { exitCode } } }],
  });
  const lastState = { terminated: { exitCode: 137, reason: 'OOMKilled' } };
  t.is(explain(migrate(0)), undefined);
  t.is(explain(migrate(3)), '1-migrate: exit code 3');
  t.is(
    explain({
      containerStatuses: [{ name: toName('Web_App.1'), state: { running: {} }, lastState }],
    }),
    'Web_App.1: exit code 137: OOMKilled',
  );
  t.is(
    explain({ phase: 'Failed', reason: 'Evicted', message: 'low on disk' }),
    'the pod failed: Evicted: low on disk',
  );
});
