import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { readCodeBlocks } from '../../docs/pages.ts';
import { missingEtcd } from '../../fixtures/installed-programs.ts';
import { isIsolated } from '../../fixtures/namespaces.ts';
import { Podman } from '../../fixtures/podman.ts';
import { startProgram } from '../../fixtures/programs.ts';
import { until } from '../../fixtures/until.ts';
import { ControlPlane } from './control-plane.ts';
import { createMachineModule, EveryKind, workloads } from './every-kind.ts';
import { pauseImage, startNode } from './kubernetes-node.ts';
import {
  createAdminClient,
  createCheckout,
  createDirectory,
  editConfiguration,
  rerunIsolated,
  run,
  runIn,
} from './support.ts';

/** Builds the node's images, and returns their archive. The server's image gets a state machine. */
async function buildImages(): Promise<string> {
  const [podman, directory] = [new Podman(), createDirectory()];
  await podman.open();
  await podman.stop();
  await podman.derive(pauseImage, 'CMD ["sleep", "86400"]');
  await run('env', `RAFT_ENGINE=${podman.createCommand()}`, 'scripts/build_image.sh', 'local');
  writeFileSync(join(directory, 'counter.mjs'), createMachineModule('/app'));
  writeFileSync(
    join(directory, 'Containerfile'),
    'FROM localhost/gossip-raft\nCOPY counter.mjs /\n',
  );
  await podman.run('build', '--tag=gossip-raft', directory);
  const archive = join(directory, 'images.tar');
  await podman.run(
    'save',
    '--multi-image-archive',
    `--output=${archive}`,
    pauseImage,
    'localhost/gossip-raft',
  );
  return archive;
}

if (isIsolated) {
  test("the manual's commands install a cluster on Kubernetes and restore every kind of data", async t => {
    t.timeout(12 * 60_000);
    const images = await buildImages();
    const controlPlane = new ControlPlane('*');
    t.teardown(() => controlPlane.close());
    await controlPlane.open();
    await startNode(t, images);
    // The kubelet removes the cgroups of deleted pods.
    t.teardown(
      async () =>
        void (await run('kubectl', 'delete', 'statefulset', '--all', '--cascade=foreground')),
    );

    const checkout = createCheckout();
    const [directory, manifest] = [
      join(checkout, 'data/k8s'),
      join(checkout, 'scripts/kubernetes.yaml'),
    ];
    writeFileSync(
      manifest,
      readFileSync(manifest, 'utf8').replace(/( +- )--http=8081\n/, '$&$1--machine=/counter.mjs\n'),
    );
    const [install] = readCodeBlocks('docs/operations/deployment.md', 'Kubernetes');
    await runIn(checkout, install.slice(0, install.indexOf('kubectl')));
    editConfiguration(directory, { workloads });
    await runIn(checkout, install.slice(install.indexOf('kubectl')));
    const forward = 'while sleep 1; do kubectl port-forward service/gossip-raft-api 8081; done';
    startProgram(t, ['sh', '-c', forward], { stdio: 'ignore' });
    await run('kubectl', 'rollout', 'status', 'statefulset/gossip-raft', '--timeout=3m');
    const [client, url] = [createAdminClient(directory), 'https://127.0.0.1:8081'];
    await until('a healthy cluster', () => client.isHealthy(url), 60_000);
    const data = new EveryKind(directory, url);
    await data.write(['node', '-e', 'setInterval(() => {}, 1e9)']);
    await data.cli('backup', join(checkout, 'cluster.backup'));
    t.true(await client.put(url, 'greeting', 'after the backup'));

    await t.throwsAsync(runIn(checkout, 'scripts/restore_kubernetes.sh cluster.backup'), {
      message: /exists; nothing was changed/,
    });
    const [restore] = readCodeBlocks(
      'docs/operations/backup-and-restore.md',
      'Restore on Kubernetes',
    );
    await data.assertRestoredBy(() => runIn(checkout, restore));
  });
} else {
  const programs = [
    'podman',
    'busybox',
    'containerd',
    '/usr/lib/cni/bridge',
    'dnsmasq',
    'kubelet',
    'kubectl',
  ];
  await rerunIsolated(
    'a cluster on one Kubernetes node is restored from a backup',
    'kubernetes-restore.test.ts',
    programs,
    missingEtcd(),
  );
}
