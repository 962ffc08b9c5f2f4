import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import type { ExecutionContext } from 'ava';
import type { ResourceOwner } from '../../../../src/orchestrator/drivers/container/container-labels.ts';
import { DockerDriver } from '../../../../src/orchestrator/drivers/container/docker-driver.ts';
import { KubernetesDriver } from '../../../../src/orchestrator/drivers/kubernetes/kubernetes-driver.ts';
import { instanceLogPath } from '../../../../src/orchestrator/logs/log-files.ts';
import type { InstanceSpec } from '../../../../src/orchestrator/spec/driver.ts';
import { testOnPosix } from '../../../fixtures/prerequisites.ts';

const test = testOnPosix('shell scripts');

/* Tests the CLI-based drivers against fake `docker` and `kubectl` programs. */

/** Puts a shell script on the PATH that records the arguments of every call. */
function fakeProgram(t: ExecutionContext, name: string, script: string) {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-commands-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const calls = join(folder, 'calls');
  const path = join(folder, name);
  writeFileSync(path, `#!/bin/sh\necho "$*" >> ${calls}\nstate=${folder}/state\n${script}\n`);
  chmodSync(path, 0o755);
  process.env['PATH'] = `${folder}${delimiter}${process.env['PATH']}`;
  const owner: ResourceOwner = { cluster: 'test', node: 'n0', folder: join(folder, 'home') };
  mkdirSync(owner.folder);
  return { owner, called: () => readFileSync(calls, 'utf8').trim().split('\n') };
}

const toSpec = (unit: object): InstanceSpec => ({
  ...{ instance: 'calm-otter-3', epoch: 7, deployment: 'shop', unit: 'web', replica: 0 },
  content: JSON.stringify(unit),
});
const signal = new AbortController().signal;
const allow = { images: ['nginx'], mounts: [], pull: false };
const hasDeployment = async () => true;

test.serial(
  'DockerDriver starts and stops a service instance with the docker compose CLI when there is no local engine socket',
  async t => {
    process.env['DOCKER_HOST'] = 'ssh://elsewhere';
    const { owner, called } = fakeProgram(
      t,
      'docker',
      `case "$*" in
      *' up --detach') echo running > $state ;;
      *' stop') echo exited > $state ;;
      *' port web 80') echo 127.0.0.1:1 ;;
      *' ps '*) echo "{\\"Service\\":\\"web\\",\\"State\\":\\"$(cat $state)\\",\\"ExitCode\\":3}" ;;
      *' logs '*) echo 'web  | why' ;;
    esac`,
    );
    const driver = new DockerDriver({ owner, allow });
    t.is(await driver.checkAvailability(), undefined);
    const service = { name: 'web', image: 'nginx:1.27', ports: [80], environment: { PRICE: '$5' } };
    const running = await driver.start(toSpec({ services: [service] }), signal);
    t.deepEqual(running.addresses, [{ service: 'web', port: 80, address: '127.0.0.1:1' }]);
    const [name = ''] = readdirSync(owner.folder).filter(entry => entry.endsWith('.compose.json'));
    const file = JSON.parse(readFileSync(join(owner.folder, name), 'utf8'));
    t.like(file.services.web, {
      image: 'nginx:1.27',
      cap_drop: ['ALL'],
      security_opt: ['no-new-privileges'],
      ports: ['127.0.0.1::80'],
      pull_policy: 'never',
    });
    // The dollar sign must be escaped, or Compose would interpolate it.
    t.true(file.services.web.environment.includes('PRICE=$$5'));

    const restartedDriver = new DockerDriver({ owner, allow });
    const adopted = await restartedDriver.listRunning();
    t.like(adopted, [{ instance: 'calm-otter-3', epoch: 7 }]);
    const exec = await adopted[0]?.exec?.({ service: 'web', command: ['ls', '-l'] });
    t.is(await exec?.waitForExit(), 0);
    running.stop();
    const end = await running.ended;
    // Wait for the adopted handle too, or it would poll forever after the fake program is removed.
    await adopted[0]?.ended;
    t.false(end.isSuccess);
    // Both handles may have appended the output to the same log file.
    t.regex(end.message, /^web: exit code 3(\nweb {2}\| why)+$/);
    const project = name.replace('.compose.json', '');
    const commands = called().filter(line => line.startsWith(`compose -p ${project} -f `));
    const subcommands = commands.map(line => line.split('.compose.json ')[1]);
    for (const command of ['up --detach', 'exec -T -- web ls -l', 'stop', 'down --timeout 0']) {
      t.true(subcommands.includes(command), subcommands.join('\n'));
    }
    t.false(existsSync(join(owner.folder, name)));
  },
);

test.serial(
  'DockerDriver rotates a service\'s log file when the output of "docker compose logs" exceeds the size limit',
  async t => {
    process.env['DOCKER_HOST'] = 'ssh://elsewhere';
    const { owner } = fakeProgram(
      t,
      'docker',
      `case "$*" in
      *' ps '*) echo '{"Service":"web","State":"exited"}' ;;
      *' logs '*) yes words | head -c 3000000 ;;
    esac`,
    );
    const driver = new DockerDriver({ owner, allow });
    const running = await driver.start(
      toSpec({ services: [{ name: 'web', image: 'nginx' }] }),
      signal,
    );
    t.regex((await running.ended).message, /^web: exit code 0\nwords\n/);
    const output = instanceLogPath(owner.folder, 'calm-otter-3');
    t.deepEqual(
      [output, `${output}.1`].map(path => statSync(path).size),
      [0, 3_000_000],
    );
  },
);

test.serial(
  'DockerDriver.start rejects with the stderr of a failed "docker compose up" and runs "docker compose down"',
  async t => {
    process.env['DOCKER_HOST'] = 'ssh://elsewhere';
    const script = `case "$*" in *' up --detach') echo 'no such image' >&2; exit 17 ;; esac`;
    const { owner, called } = fakeProgram(t, 'docker', script);
    const driver = new DockerDriver({ owner, allow });
    const startPromise = driver.start(
      toSpec({ services: [{ name: 'web', image: 'nginx' }] }),
      signal,
    );
    await t.throwsAsync(startPromise, { message: 'docker: no such image' });
    t.regex(called().at(-1) ?? '', / down --timeout 0$/);
    t.deepEqual(await new DockerDriver({ owner, allow }).listRunning(), []);
  },
);

test.serial(
  "a directory containing the container engine's socket cannot be mounted into a container",
  async t => {
    process.env['DOCKER_HOST'] = 'ssh://elsewhere';
    const { owner } = fakeProgram(t, 'docker', '');
    const originalRuntimeDir = process.env['XDG_RUNTIME_DIR'];
    t.teardown(() => {
      if (originalRuntimeDir === undefined) delete process.env['XDG_RUNTIME_DIR'];
      else process.env['XDG_RUNTIME_DIR'] = originalRuntimeDir;
    });
    process.env['XDG_RUNTIME_DIR'] = owner.folder;
    mkdirSync(join(owner.folder, 'podman'));
    writeFileSync(join(owner.folder, 'podman/podman.sock'), '');
    const mounts = [{ kind: 'folder', source: owner.folder, target: '/host', isReadOnly: true }];
    const options = { owner, allow: { ...allow, mounts: [owner.folder] } };
    const startPromise = new DockerDriver(options).start(
      toSpec({ services: [{ name: 'web', image: 'nginx', mounts }] }),
      signal,
    );
    await t.throwsAsync(startPromise, {
      message: /leads to the socket of a container engine, .*engineSocket$/,
    });
  },
);

test.serial(
  'DockerDriver stays usable when the file that records its choice of engine socket or Compose CLI is empty',
  async t => {
    process.env['DOCKER_HOST'] = 'ssh://elsewhere';
    const { owner } = fakeProgram(t, 'docker', '');
    // A full disk leaves the marker file empty.
    writeFileSync(join(owner.folder, 'containers'), '');
    const driver = new DockerDriver({ owner, allow });
    t.is(await driver.checkAvailability(), undefined);
    t.deepEqual(await driver.listRunning(), []);
  },
);

test.serial(
  'the Kubernetes driver is unavailable without kubectl or a reachable cluster',
  async t => {
    const { owner } = fakeProgram(t, 'kubectl', 'echo "connection refused" >&2; exit 1');
    const driver = new KubernetesDriver({ owner, allow, hasDeployment });
    t.is(await driver.checkAvailability(), 'kubectl: connection refused');
    const path = process.env['PATH'];
    process.env['PATH'] = '/nowhere';
    t.teardown(() => {
      process.env['PATH'] = path;
    });
    t.regex((await driver.checkAvailability()) ?? '', /^kubectl: .*ENOENT/);
  },
);
