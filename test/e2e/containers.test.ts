import test from 'ava';
import { checkIsolation, isIsolated, testIsolated } from '../fixtures/namespaces.ts';
import { Podman } from '../fixtures/podman.ts';
import { testUnless } from '../fixtures/prerequisites.ts';
import { containerCases } from './container-cases.ts';
import { containerFleetCases } from './container-fleet-cases.ts';
import { containerImageCases } from './container-image-cases.ts';
import { containerRegistryCases } from './container-registry-cases.ts';

/* Runs services in real containers, inside isolated Linux namespaces. */

const cases = [
  ...containerCases,
  ...containerImageCases,
  ...containerRegistryCases,
  ...containerFleetCases,
];

if (isIsolated) {
  const podman = new Podman();
  test.before(() => podman.open());
  test.after.always(() => podman.close());
  for (const { title, run } of cases) {
    test.serial(title, t => run(t, podman));
  }
} else {
  const skipReason = await checkIsolation([
    'podman',
    'runc',
    'iptables',
    'busybox',
    'nginx',
    'docker-registry',
  ]);
  testUnless(skipReason)('services run in Podman containers', async t => {
    const output = await testIsolated('test/e2e/containers.test.ts');
    t.log(output);
    t.true(output.includes(`${cases.length} tests passed`));
  });
}
