import { join } from 'node:path';
import test from 'ava';
import { captureAll, readCodeBlocks, readPage } from '../../docs/pages.ts';
import { missingEtcd } from '../../fixtures/installed-programs.ts';
import { isIsolated } from '../../fixtures/namespaces.ts';
import { buildRelease, extractRelease, missingRelease } from '../../fixtures/release-build.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { until } from '../../fixtures/until.ts';
import { EveryKind, workloads } from './every-kind.ts';
import { buildImages, currentImage, machineFlag, releasedImage } from './kubernetes-images.ts';
import { identifyPods, Operator, readBlock, serviceUrl } from './kubernetes-manual.ts';
import { describePods, kubectl, kubernetesPrograms, startKubernetes } from './kubernetes-node.ts';
import { ServiceTraffic } from './service-traffic.ts';
import { createDirectory, editConfiguration, rerunIsolated } from './support.ts';

/* Follows a cluster from the manifest of a release to the chart, and from a backup to the manifest. */

const release = '0.8.0';
const stepTimeoutMs = 10 * 60_000;

if (isIsolated) {
  const [scope, operator, released] = [new TeardownScope(), new Operator(), createDirectory()];
  const manifest = 'scripts/kubernetes.yaml';
  const addMachine = (text: string) => text.replace(/( +- )--http=8081\n/, `$&$1${machineFlag}\n`);
  const readReleasedBlock = (page: string, heading: string): string =>
    readCodeBlocks(join(released, 'docs/operations', page), heading)[0];
  let data: EveryKind;
  let traffic: ServiceTraffic;

  test.before(async t => {
    t.timeout(stepTimeoutMs);
    extractRelease(release, [manifest, 'docs/operations'], released);
    await startKubernetes(scope, await buildImages(buildRelease(release)));
  });
  test.afterEach.always(async t => {
    if (!t.passed) t.log(await describePods());
  });
  test.after.always(() => scope.end());

  test.serial(`the manifest and the commands of ${release} install a cluster`, async t => {
    t.timeout(stepTimeoutMs);
    const text = readPage(join(released, manifest)).replace(currentImage, releasedImage);
    operator.write(manifest, addMachine(text));
    const install = readReleasedBlock('deployment.md', 'Kubernetes');
    await operator.shell(install.slice(0, install.indexOf('kubectl')));
    editConfiguration(operator.directory, { workloads });
    await operator.shell(install.slice(install.indexOf('kubectl')));
    await operator.awaitServers(3);
    data = new EveryKind(operator.directory, serviceUrl);
    await data.write(['node', '-e', 'setInterval(() => {}, 1e9)']);
    await data.cli('backup', join(operator.checkout, 'cluster.backup'));
    t.true(await operator.client.put(serviceUrl, 'greeting', 'after the backup'));
    traffic = new ServiceTraffic(operator.access);
  });

  test.serial('it moves to the chart with its volumes, CA and tokens while it serves', async t => {
    t.timeout(stepTimeoutMs);
    const identifyKeptObjects = () =>
      kubectl('get', 'services,pvc', '--output=custom-columns=:metadata.name,:metadata.uid');
    const keptObjects = await identifyKeptObjects();
    await kubectl('set', 'image', 'statefulset/gossip-raft', `server=${currentImage}`);
    // An upgrade from this release stops all servers.
    await kubectl('delete', 'pods', ...[0, 1, 2].map(ordinal => `gossip-raft-${ordinal}`));
    await operator.awaitServers(3);
    await operator.follow('Use your own Secrets', 1);
    operator.addValues(readBlock('Use your own Secrets', 2), {
      ...{ image: currentImage, extraArgs: [machineFlag], settings: { workloads } },
    });
    const move = () => operator.follow('Move to the chart').then(() => operator.awaitServers(3));
    t.log('move:', await traffic.during(move));
    t.is(await identifyKeptObjects(), keptObjects);
    t.is(await operator.client.get(serviceUrl, 'greeting'), 'after the backup');
    const members = await kubectl('exec', 'gossip-raft-0', '--', 'gossip-raft', 'member', 'list');
    t.deepEqual(captureAll(members, /(\d)\.gossip-raft\.default\.svc\.cluster\.local/g), [
      '0',
      '1',
      '2',
    ]);
  });

  test.serial('a renewed Secret reaches every server without a restart', async t => {
    t.timeout(stepTimeoutMs);
    const [pods, [oldSerial]] = [await identifyPods(0, 1, 2), await operator.readSerialNumbers()];
    const isRenewed = async () => (await operator.readSerialNumbers()).every(s => s !== oldSerial);
    const renew = async (): Promise<void> => {
      await operator.follow('Use your own Secrets', 1);
      await until('the new certificate', isRenewed, 180_000);
      await operator.awaitServers(3);
    };
    t.log(await traffic.during(renew));
    t.is(await identifyPods(0, 1, 2), pods);
  });

  test.serial(
    `the commands of ${release} restore every kind of data with today's manifest`,
    async t => {
      t.timeout(stepTimeoutMs);
      operator.write(manifest, addMachine(readPage(manifest)));
      await t.throwsAsync(operator.shell('scripts/restore_kubernetes.sh cluster.backup'), {
        message: /exists; nothing was changed/,
      });
      // Helm's default watcher can stop waiting before it has seen the StatefulSet.
      await operator.shell('helm uninstall gossip-raft --cascade=foreground --wait=legacy');
      await operator.shell(
        'node dist/main.js tls issue server gossip-raft-1 --config data/k8s/*.json',
      );
      await operator.follow('The fixed manifest', 1);
      const restore = readReleasedBlock('backup-and-restore.md', 'Restore on Kubernetes');
      await data.assertRestoredBy(() => operator.shell(restore));
      const status = 'gossip-raft status --token-file /dev/stdin < data/k8s/admin.token';
      t.regex(
        await operator.shell(`kubectl exec --stdin gossip-raft-0 -- ${status}`),
        /gossip-raft-2/,
      );
    },
  );
} else {
  await rerunIsolated(
    'a cluster from the Kubernetes manifest moves to the chart, and is restored from a backup',
    'kubernetes-manifest.test.ts',
    kubernetesPrograms,
    missingEtcd() ?? missingRelease(release),
  );
}
