import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { missingEtcd } from '../../fixtures/installed-programs.ts';
import { isIsolated } from '../../fixtures/namespaces.ts';
import { ControlPlane } from './control-plane.ts';
import { kubernetesDriverCases } from './kubernetes-driver-cases.ts';
import { createDirectory, rerunIsolated } from './support.ts';

const manifest = 'scripts/kubernetes.yaml';

if (isIsolated) {
  const server = new ControlPlane();
  const { kubectl } = server;
  test.before(() => server.open());
  test.after.always(() => server.close());

  for (const { title, run } of kubernetesDriverCases) test(title, t => run(t, server));

  test('the Kubernetes manifest is valid and meets the restricted Pod Security Standard', async t => {
    const directory = createDirectory();
    await kubectl('create', 'namespace', 'raft');
    await kubectl('label', 'namespace', 'raft', 'pod-security.kubernetes.io/warn=restricted');
    const apply = (file: string) =>
      kubectl('apply', '--namespace=raft', '--dry-run=server', '--validate=strict', '-f', file);
    t.regex(await apply(manifest), /statefulset.apps\/gossip-raft created \(server dry run\)/);

    const applyEdited = (from: string, to: string) => {
      const file = join(directory, 'edited.yaml');
      writeFileSync(file, readFileSync(manifest, 'utf8').replace(from, to));
      return apply(file);
    };
    await t.throwsAsync(applyEdited('readinessProbe', 'readyProbe'), { message: /unknown field/ });
    await t.throwsAsync(applyEdited('User: 10001', 'User: 0'), { message: /PodSecurity/ });
  });
} else {
  const programs = ['kube-apiserver', 'kube-controller-manager', 'kubectl'];
  await rerunIsolated(
    'kube-apiserver accepts the Kubernetes manifest and the objects of the Kubernetes driver',
    'kubernetes.test.ts',
    programs,
    missingEtcd(),
  );
}
