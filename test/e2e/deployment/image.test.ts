import { chownSync, cpSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { parseAllDocuments } from 'yaml';
import { readCodeBlocks } from '../../docs/pages.ts';
import { isIsolated } from '../../fixtures/namespaces.ts';
import { Podman } from '../../fixtures/podman.ts';
import { until } from '../../fixtures/until.ts';
import { createMachineModule, EveryKind, workloads } from './every-kind.ts';
import {
  createAdminClient,
  createCheckout,
  createDirectory,
  editConfiguration,
  rerunIsolated,
  run,
  runIn,
} from './support.ts';

type Probe = { httpGet: { path: string; scheme: string } };
type Probes = Record<'startupProbe' | 'livenessProbe' | 'readinessProbe', Probe>;
type PodSpec = {
  containers: [Probes & { image: string; args: string[] }];
  volumes: [{ secret: { items: { path: string }[] } }];
};

async function initCluster(nodes: readonly string[]): Promise<string> {
  const directory = createDirectory();
  await run(process.execPath, 'dist/main.js', 'init', '--dir', directory, ...nodes);
  return directory;
}

const isReady = (): Promise<boolean> =>
  fetch('http://127.0.0.1:8081/readyz').then(
    ({ ok }) => ok,
    () => false,
  );

if (isIsolated) {
  const podman = new Podman();
  const composeWith =
    (file: string, ...variables: string[]) =>
    (...args: string[]) =>
      run('env', ...variables, 'docker-compose', '--file', `scripts/${file}`, ...args);

  test.before(async () => {
    await podman.open();
    process.env['RAFT_ENGINE'] = podman.createCommand();
    process.env['DOCKER_HOST'] = `unix://${podman.socketPath}`;
    await run('scripts/build_image.sh', 'local');
  });
  test.afterEach.always(() => podman.run('rm', '--all', '--force', '--time=0'));
  // The files disappear with the namespace.
  test.after.always(() => podman.stop());

  test.serial(
    'the container image runs as a non-root user that can write only to its data directory',
    async t => {
      const flags = ['run', '--network=none', '--entrypoint=node', 'gossip-raft', '-p'];
      t.is(await podman.run(...flags, 'fs.mkdirSync("/data/n0"), process.getuid()'), '10001');
      t.regex(await podman.run(...flags, 'fs.readdirSync("dist/code-cache").join()'), /\.bin$/);
      await t.throwsAsync(podman.run(...flags, 'fs.mkdirSync("/app/x")'), { message: /EACCES/ });
    },
  );

  test.serial('the container image has the CLI on its PATH', async t => {
    t.is(
      await podman.run(
        'run',
        '--network=none',
        '--entrypoint=gossip-raft',
        'gossip-raft',
        '--version',
      ),
      await run(process.execPath, 'dist/main.js', '--version'),
    );
  });

  for (const owner of [1234, 0]) {
    test.serial(
      `run.sh starts containers when the data directory is owned by user ${owner}`,
      async t => {
        const directory = createDirectory();
        mkdirSync(join(directory, 'n0'), { mode: 0o700 });
        // Simulate user 1234 running the script against a container engine that runs as root.
        writeFileSync(join(directory, 'cluster-configuration.json'), '');
        await run('chown', '-R', '1234:1234', directory);
        chownSync(join(directory, 'n0'), owner, owner);
        const script = (...args: string[]) =>
          run('env', `RAFT_RUN_DIR=${directory}`, 'sh', ...args);
        t.regex(await script('scripts/run.sh', '1'), /run as containers/);
        await script('scripts/stop.sh');
        t.is(statSync(join(directory, 'n0/raft.db')).uid, owner);
      },
    );
  }

  test.serial('compose.yaml starts a server in a directory that root owns', async t => {
    const directory = createDirectory();
    writeFileSync(join(directory, 'c.json'), '{"nodes": {"n0": "localhost:7051"}}');
    const variables = ['RAFT_SERVER=n0', `RAFT_FOLDER=${directory}`, 'RAFT_CONFIG=c.json'];
    await composeWith('compose.yaml', ...variables)('up', '--detach');
    t.true(await until('a ready server', isReady));
    t.true((await fetch('http://127.0.0.1:8081/ui/console.js')).ok, 'the image has the console');
  });

  test.serial('compose.cluster.yaml runs three secured servers with persistent data', async t => {
    const directory = await initCluster(['n0=n0:7051', 'n1=n1:7051', 'n2=n2:7051']);
    const client = createAdminClient(directory);
    const compose = composeWith('compose.cluster.yaml', `RAFT_FOLDER=${directory}`);
    const origins = [8081, 8082, 8083].map(port => `https://127.0.0.1:${port}`);
    const awaitHealth = async (): Promise<void> => {
      for (const origin of origins) await until(origin, () => client.isHealthy(origin), 60_000);
    };
    await compose('up', '--detach');
    await awaitHealth();
    t.true(await client.put('https://127.0.0.1:8081', 'greeting', 'hello'));
    await podman.run('healthcheck', 'run', await compose('ps', '--quiet', 'n0'));
    // The new container has another IP address, like a replaced pod.
    await compose('up', '--detach', '--force-recreate', '--no-deps', 'n1');
    await awaitHealth();
    for (const origin of origins) t.is(await client.get(origin, 'greeting'), 'hello');
  });

  test.serial(
    "the manual's commands restore every kind of data into new Compose volumes",
    async t => {
      await podman.run('volume', 'rm', '--all');
      const checkout = createCheckout();
      const directory = join(checkout, 'data/compose');
      const shell = (script = '') =>
        runIn(checkout, script.replaceAll('docker compose', 'docker-compose'));
      const [, init, up] = readCodeBlocks('docs/operations/deployment.md', 'Compose')[0].split(
        '\n',
      );
      const [restore] = readCodeBlocks(
        'docs/operations/backup-and-restore.md',
        'Restore with Compose',
      );
      await shell(init);
      editConfiguration(directory, { workloads });
      writeFileSync(join(checkout, 'counter.mjs'), createMachineModule('/app'));
      const file = join(checkout, 'scripts/compose.cluster.yaml');
      const withMachine = readFileSync(file, 'utf8')
        .replaceAll('--http 8081', '$& --machine /counter.mjs')
        .replaceAll(':/data"', '$&, "../counter.mjs:/counter.mjs:ro"');
      writeFileSync(file, withMachine);
      await shell(up);
      const [client, url] = [createAdminClient(directory), 'https://127.0.0.1:8081'];
      await until('a healthy cluster', () => client.isHealthy(url), 60_000);
      const data = new EveryKind(directory, url);
      await data.write(['node', '-e', 'setInterval(() => {}, 1e9)']);
      await data.cli('backup', join(checkout, 'whole.backup'));
      t.true(await client.put(url, 'greeting', 'after the backup'));

      await t.throwsAsync(shell(`head -c -1 whole.backup > cluster.backup\n${restore}`), {
        message: /is truncated/,
      });
      t.is(await client.get(url, 'greeting'), 'after the backup');
      await data.assertRestoredBy(() => shell(`cp whole.backup cluster.backup\n${restore}`));
    },
  );

  test.serial(
    "pods started with the StatefulSet's arguments and Secret pass its health probes",
    async t => {
      const documents = parseAllDocuments(readFileSync('scripts/kubernetes.yaml', 'utf8'));
      const { containers, volumes }: PodSpec = documents.at(-1)?.toJS().spec.template.spec ?? {};
      const [{ image, args, startupProbe, livenessProbe, readinessProbe }] = containers;
      const pods = [0, 1, 2].map(index => `gossip-raft-${index}`);
      const directory = await initCluster(pods.map(pod => `${pod}=${pod}.gossip-raft:7051`));
      const secret = createDirectory();
      for (const { path } of volumes[0].secret.items)
        cpSync(join(directory, path), join(secret, path));
      await run('sh', '-c', 'chgrp -R 10001 "$0" && chmod -R ug=rX,o= "$0"', secret);
      await podman.run('network', 'create', 'pods');
      for (const [index, pod] of pods.entries()) {
        await podman.run(
          ...['run', '--detach', '--read-only', '--read-only-tmpfs=false', '--cap-drop=ALL'],
          ...['--network=pods', `--network-alias=${pod}.gossip-raft`, `--volume=${pod}:/data`],
          ...[`--publish=127.0.0.1:${9000 + index}:8081`, `--volume=${secret}:/etc/gossip-raft:ro`],
          ...[
            image,
            ...args.map(arg =>
              arg.replace('$(POD_NAME)', pod).replace('$(POD_NAMESPACE)', 'default'),
            ),
          ],
        );
      }
      const client = createAdminClient(directory);
      await until('a healthy cluster', () => client.isHealthy('https://127.0.0.1:9000'), 60_000);
      for (const { httpGet } of [startupProbe, livenessProbe, readinessProbe]) {
        const url = `${httpGet.scheme.toLowerCase()}://127.0.0.1:9000${httpGet.path}`;
        t.is((await client.request(url, { headers: {} })).status, 200);
      }
    },
  );
} else {
  const programs = ['podman', 'runc', 'busybox', 'iptables', 'docker-compose'];
  await rerunIsolated(
    'the container image runs servers under Podman and Docker Compose',
    'image.test.ts',
    programs,
  );
}
