import {
  mkdirSync,
  mkdtempSync,
  realpathSync,
  rmdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { listEngineSockets } from '../../../../src/orchestrator/drivers/container/container-engine.ts';
import {
  buildRunLabels,
  buildServiceLabels,
  readLabels,
} from '../../../../src/orchestrator/drivers/container/container-labels.ts';
import { buildContainerRequest } from '../../../../src/orchestrator/drivers/container/container-request.ts';
import { describeUnexpectedExit } from '../../../../src/orchestrator/drivers/container/container-unit.ts';
import { ServiceHealth } from '../../../../src/orchestrator/drivers/service-health.ts';
import {
  isImageAllowed,
  resolveAllowedPath,
} from '../../../../src/orchestrator/spec/allow-list.ts';
import { serviceSpecSchema } from '../../../../src/orchestrator/spec/unit-spec.ts';
import { testOnPosix } from '../../../fixtures/prerequisites.ts';

/* Tests container requests and the allow-list checks that guard them. */

const service = serviceSpecSchema.parse({
  ...{ name: 'web', image: 'nginx', command: ['serve'], ports: [80], isReadOnly: true },
  ...{ memoryMib: 64, cpuMille: 500, environment: { KEY: 'secret' }, memoryFolders: ['/tmp'] },
  mounts: [{ kind: 'volume', source: 'files', target: '/data', isReadOnly: false }],
  files: [{ source: '/etc/key', target: '/run/secrets/key' }],
  labels: { 'gossip-raft.instance': 'somebody-else' },
});
const owner = { cluster: 'test', node: 'n0', folder: '/data/services/n0' };
const run = { instance: 'one', epoch: 7 };

test('buildContainerRequest builds Docker create options that set CPU and memory limits and drop all capabilities', t => {
  const request = buildContainerRequest(service, {
    ...{ name: 'one.7.web', environment: { KEY: 'secret' }, networks: ['inner'] },
    labels: { ...buildRunLabels(owner, run), ...buildServiceLabels(service, 1) },
    ...{
      resolveMount: ({ source }) => `shop.${source}`,
      resolvePath: path => path,
      hasHealthCommand: true,
    },
  });
  t.like(request, { Image: 'nginx', Cmd: ['serve'], Env: ['KEY=secret'] });
  t.like(request.HostConfig, {
    ...{ Privileged: false, CapDrop: ['ALL'], SecurityOpt: ['no-new-privileges'] },
    ...{ Memory: 64 * 2 ** 20, MemorySwap: 64 * 2 ** 20, NanoCpus: 5e8, ReadonlyRootfs: true },
    PortBindings: { '80/tcp': [{ HostIp: '127.0.0.1', HostPort: '' }] },
    Mounts: [
      { Type: 'volume', Source: 'shop.files', Target: '/data', ReadOnly: false },
      { Type: 'bind', Source: '/etc/key', Target: '/run/secrets/key', ReadOnly: true },
    ],
  });
  // A service cannot override the ownership labels, and the labels contain no secrets.
  const labels = request.Labels ?? {};
  t.like(readLabels(labels), { ...run, serviceCount: 1, service: { name: 'web', ports: [80] } });
  t.false(JSON.stringify(labels).includes('secret'));
});

test('an image allow-list entry with a tag matches only that tag, and one without a tag matches all tags', t => {
  const allowed = ['nginx', 'docker.io/library/redis:7', 'localhost:5000/team/app'];
  const cases: readonly (readonly [string, boolean])[] = [
    ['nginx', true],
    ['nginx:1.27', true],
    ['docker.io/library/nginx@sha256:00', true],
    ['nginx-evil', false],
    ['evil/nginx', false],
    ['redis:7', true],
    ['redis', false],
    ['redis:8', false],
    ['localhost:5000/team/app:2', true],
    ['localhost', false],
  ];
  for (const [image, isAllowed] of cases) t.is(isImageAllowed(image, allowed), isAllowed, image);
});

testOnPosix('host paths of containers')(
  'only allow-listed host paths can be mounted, not their subdirectories',
  t => {
    const folder = realpathSync(mkdtempSync(join(tmpdir(), 'gossip-raft-paths-')));
    t.teardown(() => rmSync(folder, { recursive: true }));
    const at = (name: string): string => join(folder, name);
    for (const name of ['open/release', 'engine']) mkdirSync(at(name), { recursive: true });
    for (const name of ['key', 'open/file', 'engine/socket']) writeFileSync(at(name), '');
    symlinkSync(at('key'), at('link'));
    symlinkSync(at('open/release'), at('current'));
    const allowed = ['open/', 'link', 'current', 'open/file', 'engine', 'nothing'].map(at);
    const resolve = (path: string): string =>
      resolveAllowedPath(at(path), allowed, [at('engine/socket')]);
    t.is(resolve('open'), at('open'));
    t.is(resolve('link'), at('key'));
    for (const path of ['key', 'open/release', 'open/../key']) {
      t.throws(() => resolve(path), { message: /is not allowed on this server$/ }, path);
    }
    t.throws(() => resolve('nothing'), { message: /does not exist on this server$/ });
    t.throws(() => resolve('engine'), {
      message: /leads to the socket of a container engine, .*engineSocket$/,
    });
    t.throws(() => resolve('open/file'), { message: /open, which services may change$/ });
    t.throws(() => resolve('current'), { message: /open, which services may change$/ });
    // Simulate a service that mounts `open` and creates a symlink to `/` in it. Mounting that path
    // would expose the entire host to another service.
    rmdirSync(at('open/release'));
    symlinkSync('/', at('open/release'));
    t.throws(() => resolve('open/release'), { message: /is not allowed on this server$/ });
    t.throws(() => resolve('current'), { message: /which services may change$/ });
  },
);

test('engineSocketPaths returns only the Unix socket in DOCKER_HOST, none for a TCP host, and the default sockets if it is unset', t => {
  t.deepEqual(listEngineSockets({ DOCKER_HOST: 'unix:///run/one.sock' }), ['/run/one.sock']);
  t.deepEqual(listEngineSockets({ DOCKER_HOST: 'tcp://elsewhere:2375' }), []);
  t.is(listEngineSockets({})[0], '/var/run/docker.sock');
});

test("a container's exit message reports the exit code, the signal and whether an out-of-memory kill is likely", t => {
  t.is(describeUnexpectedExit(service, 3), 'exit code 3');
  t.is(describeUnexpectedExit(service, 143), 'exit code 143, killed by SIGTERM');
  t.regex(describeUnexpectedExit(service, 137), /most likely over its memory limit of 64 MiB$/);
  t.is(
    describeUnexpectedExit({ ...service, memoryMib: 0 }, 137),
    'exit code 137, killed by SIGKILL',
  );
});

test('ServiceHealth reports a failing health check only after the start period has passed and the retries are used up', async t => {
  let nowMs = 0;
  let probeResult: string | undefined = 'no';
  const policy = { intervalMs: 1000, retries: 3, startMs: 2000 };
  const health = new ServiceHealth(
    policy,
    async () => probeResult,
    () => nowMs,
  );
  const results: (string | undefined)[] = [];
  const checkAt = async (atMs: number, problem: string | undefined): Promise<void> => {
    nowMs = atMs;
    probeResult = problem;
    results.push(await health.check());
  };
  await checkAt(0, 'no');
  await checkAt(4900, 'no');
  await checkAt(5500, 'no');
  await checkAt(6000, '');
  // The next probe is not due yet.
  await checkAt(6500, 'no');
  await checkAt(7000, 'no');
  await checkAt(8000, undefined);
  await checkAt(9000, 'no');
  t.deepEqual(results, [undefined, undefined, 'no', '', '', '', '', 'no']);
});

test('ServiceHealth counts a probe that hangs for many intervals as one failure', async t => {
  let nowMs = 0;
  const problems = ['hung', '', 'hung', 'hung', 'hung'];
  const probe = async () => {
    nowMs += 30_000;
    return problems.shift();
  };
  const health = new ServiceHealth(
    { intervalMs: 1000, retries: 3, startMs: 0 },
    probe,
    () => nowMs,
  );
  for (const expected of [undefined, '', '', '', 'hung']) t.is(await health.check(), expected);
});
