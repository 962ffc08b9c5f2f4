import test from 'ava';
import { checkIsolation, isIsolated, testIsolated } from '../fixtures/namespaces.ts';
import { Podman } from '../fixtures/podman.ts';
import { testUnless } from '../fixtures/prerequisites.ts';
import { containerCases } from './container-cases.ts';
import { containerFleetCases } from './container-fleet-cases.ts';

/* Runs services in real containers, inside isolated Linux namespaces. */

if (isIsolated) {
  const podman = new Podman();
  test.before(() => podman.open());
  test.after.always(() => podman.close());
  for (const { title, run } of [...containerCases, ...containerFleetCases]) {
    test.serial(title, t => run(t, podman));
  }
} else {
  const skipReason = await checkIsolation(['podman', 'runc', 'iptables', 'busybox']);
  testUnless(skipReason)('services run in Podman containers', async t => {
    const output = await testIsolated('test/e2e/containers.test.ts');
    t.log(output);
    t.true(output.includes(`${containerCases.length + containerFleetCases.length} tests passed`));
  });
}
