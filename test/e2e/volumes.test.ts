import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import type { toDeploymentBody } from '../../src/api/services/deployment-body.ts';
import type { toVolumesBody } from '../../src/api/services/volume-body.ts';
import { createCliRunner } from '../fixtures/cli-runner.ts';
import { checkIsolation, isIsolated, testIsolated } from '../fixtures/namespaces.ts';
import { Podman } from '../fixtures/podman.ts';
import { testUnless } from '../fixtures/prerequisites.ts';
import type { ServiceCluster } from '../fixtures/service-cluster.ts';
import { until } from '../fixtures/until.ts';
import { startFleet } from './container-fleet-cases.ts';

/* Keeps and moves real Podman volumes. The servers share one engine, but not their volumes. */

type DeploymentBody = ReturnType<typeof toDeploymentBody> & ReturnType<typeof toVolumesBody>;

const timeoutMs = 90_000;
const imageWithVolume = 'localhost/busybox:volume';

/**
 * Each start adds a row. The service exits at once if one of its variables is listed in `/data/avoid`.
 * Without a health check, it would count as healthy if the engine took a second to report that exit.
 */
const database = (image: string): string => `
  db:
    image: ${image}
    entrypoint: [/bin/sh, -c]
    command: ['busybox env | busybox grep -qsxFf /data/avoid && exit 3; echo row >> /data/rows; echo > /dev/shm/ready; busybox sleep 600']
    healthcheck: {test: [CMD, /bin/sh, -c, 'test -e /dev/shm/ready'], interval: 1s, retries: 30}
    stop_signal: SIGKILL`;

const fillScript = `cd "$1" && mkdir -p private/empty && head -c 3000000 /dev/urandom > private/blob &&
  ln private/blob hard && ln -s /nowhere soft && mkfifo pipe && touch "café $(printf '%0150d' 1)" &&
  chown -hR 70:71 private soft && chmod 2750 private && chmod 4711 private/blob && chown 0:72 . && chmod 770 .`;
const listScript = `cd "$1" && find . ! -name rows -printf '%p %y %m %U:%G %n %l\\n' | sort && sha256sum private/blob`;

/** One deployment in a running cluster. */
class Project {
  readonly #fleet: ServiceCluster;
  readonly #podman: Podman;
  readonly #name: string;
  readonly cli: ReturnType<typeof createCliRunner>['run'];

  constructor(fleet: ServiceCluster, podman: Podman, name: string) {
    this.#fleet = fleet;
    this.#podman = podman;
    this.#name = name;
    this.cli = createCliRunner(() => fleet.cluster).run;
  }

  async deploy(t: ExecutionContext, file: string): Promise<void> {
    const path = join(this.#fleet.cluster.folder, `${this.#name}.yaml`);
    writeFileSync(path, `name: ${this.#name}\n${file}\n`);
    const { code, text } = await this.cli('deploy', path);
    t.is(code, 0, text);
  }

  send(method: string, path: string, body: object) {
    const url = `/v1/deployments/${this.#name}${path}`;
    return this.#fleet.cluster.send(method, url, JSON.stringify(body));
  }

  scale(service: string, replicas: number) {
    return this.send('PATCH', '', { services: { [service]: { replicas } } });
  }

  /** Waits until the deployment satisfies `isReady`, which also gets the instances of a service. */
  async waitFor(
    isReady: (
      instances: DeploymentBody['services'][number]['instances'],
      body: DeploymentBody,
    ) => boolean,
    service = 'db',
  ) {
    let lastBody: DeploymentBody | undefined;
    const check = async () => {
      const { status, body } = await this.#fleet.cluster.get<DeploymentBody>(
        `/v1/deployments/${this.#name}`,
      );
      lastBody = body;
      if (status !== 200) return false;
      const { instances = [] } = body.services.find(({ name }) => name === service) ?? {};
      return (
        isReady(instances, body) && {
          ...body,
          id: instances[0]?.id ?? '',
          node: instances[0]?.node ?? '',
        }
      );
    };
    return until(String(isReady), check, timeoutMs).catch(error => {
      throw new Error(`${error.message}: ${JSON.stringify(lastBody)}`);
    });
  }

  /** Waits for one healthy database other than `formerId`, with no move in progress. */
  waitForDatabase(formerId = '') {
    return this.waitFor(
      ([db, other], { move }) => db?.state === 'healthy' && db.id !== formerId && !other && !move,
    );
  }

  /** Runs a shell script on the host, on the directory of the volume that the database mounts. */
  async inVolume(id: string, script: string): Promise<string> {
    const filter = `name=${id}[.][0-9]+[.]db[.]`;
    const container = await this.#podman.run('ps', '--quiet', '--filter', filter);
    const format = '{{range .Mounts}}{{.Source}}{{end}}';
    const path = await this.#podman.run('inspect', '--format', format, container);
    return (await promisify(execFile)('sh', ['-c', script, 'sh', path])).stdout;
  }

  async countRows(id: string): Promise<number> {
    return Number(await this.inVolume(id, 'wc -l < "$1/rows"'));
  }

  async listCopies(): Promise<readonly string[]> {
    const filter = `label=gossip-raft.deployment=${this.#name}`;
    return (await this.#podman.run('volume', 'ls', '--quiet', '--filter', filter)).split('\n');
  }
}

const findOtherNode = (node: string): string => (node === 'n0' ? 'n1' : 'n0');

async function checkMoves(t: ExecutionContext, notes: Project, podman: Podman): Promise<void> {
  await notes.deploy(
    t,
    `services:${database(podman.image)}\n    volumes: ["data:/data"]\nvolumes:\n  data:`,
  );
  const first = await notes.waitForDatabase();
  const [home, away] = [first.node, findOtherNode(first.node)];
  t.like(first.volumes, [{ name: 'data', kind: 'volume', node: home, movable: true }]);
  await notes.inVolume(first.id, fillScript);
  const listing = await notes.inVolume(first.id, listScript);

  t.is((await notes.cli('service', 'move', first.id, away)).code, 0);
  const moved = await notes.waitForDatabase(first.id);
  t.is(moved.node, away, JSON.stringify(moved.volumes));
  t.is(await notes.inVolume(moved.id, listScript), listing);
  t.is(await notes.countRows(moved.id), 2);

  await notes.inVolume(moved.id, `echo SERVICE_NODE=${home} > "$1/avoid"`);
  await notes.send('POST', '/migrate', { instance: moved.id, to: home });
  const restored = await notes.waitForDatabase(moved.id);
  t.is(restored.node, away);
  t.is(await notes.countRows(restored.id), 3);
  t.regex(
    (await notes.cli('service', 'show', 'notes')).text,
    new RegExp(
      `volume data\ton ${away}\tthe move to ${home} failed: db did not start: exit code 3`,
    ),
  );

  await notes.inVolume(restored.id, 'rm "$1/avoid"');
  await notes.send('POST', '/migrate', { instance: restored.id, to: home });
  const returned = await notes.waitForDatabase(restored.id);
  t.is(returned.node, home);
  t.is(await notes.countRows(returned.id), 4);
  await until(
    'the stale copies to be deleted',
    async () => (await notes.listCopies()).length === 1,
    timeoutMs,
  );

  await notes.scale('db', 0);
  await notes.waitFor(instances => instances.length === 0);
  await podman.run('volume', 'rm', '--force', ...(await notes.listCopies()));
  await notes.scale('db', 1);
  const { id } = await notes.waitFor(([db]) => /volume data is missing/.test(db?.message ?? ''));
  t.is((await notes.cli('service', 'move', id, away, '--empty-volumes')).code, 0);
  const empty = await notes.waitForDatabase();
  t.deepEqual([empty.node, await notes.countRows(empty.id)], [away, 1]);
}

/** A `ServiceType` group whose database has only the volume that its image declares. */
async function checkGroup(
  t: ExecutionContext,
  shop: Project,
  fleet: ServiceCluster,
  podman: Podman,
) {
  const web = `\n  web: {image: "${podman.image}", command: [httpd, -f], depends_on: [db], stop_signal: SIGKILL}`;
  await shop.deploy(t, `ServiceType: Docker\nservices:${database(imageWithVolume)}${web}`);
  const first = await shop.waitForDatabase();
  t.like(first.volumes, [{ name: '/data', kind: 'image', node: first.node }]);
  const refusal = await shop.cli('service', 'scale', 'shop', 'web', '2');
  t.regex(refusal.text, /web runs in one unit with db/);
  t.not(refusal.code, 0);

  // After a planned stop, the database would stay healthy for two minutes.
  fleet.cluster.signal(first.node, 'SIGKILL');
  await fleet.cluster.waitForExit(first.node);
  await shop.waitFor(
    ([db]) => db?.message.startsWith(`waiting for ${first.node}, which is down`) === true,
  );
  fleet.cluster.startServer(first.node);
  const restarted = await shop.waitForDatabase();
  t.deepEqual([restarted.node, await shop.countRows(restarted.id)], [first.node, 1]);

  t.is((await shop.cli('node', 'drain', first.node)).code, 0);
  const drained = await shop.waitForDatabase(restarted.id);
  t.not(drained.node, first.node, JSON.stringify(drained.volumes));
  t.is(await shop.countRows(drained.id), 2);
}

if (isIsolated) {
  const podman = new Podman();
  test.before(async () => {
    await podman.open();
    await podman.derive(imageWithVolume, 'VOLUME /data');
  });
  test.after.always(() => podman.close());
  test('data survives moves, a failed move, a server restart and a drain', async t => {
    t.timeout(4 * timeoutMs);
    const fleet = await startFleet(t, podman);
    await checkMoves(t, new Project(fleet, podman, 'notes'), podman);
    await fleet.transact({ op: 'services.remove', name: 'notes', by: 'test' });
    await checkGroup(t, new Project(fleet, podman, 'shop'), fleet, podman);
  });
} else {
  const skipReason = await checkIsolation(['podman', 'runc', 'iptables', 'busybox', 'tar']);
  testUnless(skipReason)('services keep their Podman volumes', async t => {
    t.timeout(4 * timeoutMs);
    t.regex(await testIsolated('test/e2e/volumes.test.ts'), /1 test passed/);
  });
}
