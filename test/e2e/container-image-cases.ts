import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Podman } from '../fixtures/podman.ts';
import { until } from '../fixtures/until.ts';
import { readFiles } from '../orchestrator/compose/projects.ts';
import { type ContainerCase, createDriver, waitUntilHealthy } from './container-cases.ts';

/* Tests that ordinary images and the settings of Compose files take effect in real containers. */

const byText = (a: string, b: string): number => a.localeCompare(b);
const base64 = (text: string): string => Buffer.from(text).toString('base64');

/** Builds an image from the busybox image, the instructions and the host's `programs`. */
export async function buildImage(
  podman: Podman,
  tag: string,
  instructions: string,
  programs: readonly string[] = [],
): Promise<string> {
  const context = mkdtempSync(join(tmpdir(), 'gossip-raft-image-'));
  const libraries = programs.flatMap(
    program => execFileSync('ldd', [program], { encoding: 'utf8' }).match(/\/\S+/g) ?? [],
  );
  for (const path of [...programs, ...libraries])
    cpSync(path, join(context, 'root', path), { dereference: true });
  const copy = programs.length === 0 ? '' : 'COPY root /';
  writeFileSync(join(context, 'Containerfile'), `FROM ${podman.image}\n${copy}\n${instructions}`);
  const image = `localhost/busybox:${tag}`;
  const flags = ['--quiet', '--network=none', '--format=docker', '--pull-never', '--layers=false'];
  await podman.run('build', ...flags, '--tag', image, context);
  rmSync(context, { recursive: true });
  return image;
}

const nginxConfiguration = `daemon off; user www; pid /tmp/pid; events {}
http {
  access_log off;
  server { listen 80; root /www; }
}`;

/** Runs a shell script in a container and returns its output. */
const createRunner =
  (podman: Podman, { start, readLog }: ReturnType<typeof createDriver>) =>
  async (instance: string, script: string, settings: object = {}, unit: object = {}) => {
    const service = { name: 'web', image: podman.image, command: ['sh', '-c', script] };
    await (await start(instance, { services: [{ ...service, ...settings }], ...unit })).ended;
    return readLog(instance);
  };

export const containerImageCases: readonly ContainerCase[] = [
  {
    title: 'nginx starts as root and serves inline files only if default capabilities are allowed',
    run: async (t, podman) => {
      const instructions = 'ENTRYPOINT ["/usr/sbin/nginx", "-e", "stderr"]';
      const nginx = {
        ...{
          name: 'web',
          ports: [443, 80],
          isStandard: true,
          memoryFolders: ['/tmp', '/var/lib/nginx'],
        },
        image: await buildImage(podman, 'nginx', instructions, ['/usr/sbin/nginx']),
        inlineFiles: [
          { target: '/etc/nginx/nginx.conf', data: base64(nginxConfiguration) },
          { target: '/etc/passwd', data: base64('root:x:0:0::/:\nwww:x:101:101::/:\n') },
          { target: '/etc/group', data: base64('root:x:0:\nwww:x:101:\n'), isSecret: true },
          { target: '/www', entries: [{ path: 'menü/index.html', data: base64('café') }] },
        ],
      };
      const refused = await createDriver(t, podman).start('denied', { services: [nginx] });
      t.regex((await refused.ended).message, /chown.*Operation not permitted/);

      const { start, folder } = createDriver(t, podman, { defaultCapabilities: true });
      const running = await start('allowed', { services: [nginx] });
      // Only the second port is open.
      await waitUntilHealthy(running);
      const response = await fetch(`http://${running.addresses[1]?.address}/menü/`);
      t.is(await response.text(), 'café');
      t.notRegex(await podman.run('ps', '--format', '{{.Labels}}'), /inlineFiles/);
      running.stop();
      t.like(await running.ended, { isSuccess: true });
      const hasFiles = () => readdirSync(join(folder, 'allowed')).includes('files-7');
      await until('the inline files to be removed', () => !hasFiles());
    },
  },
  {
    title: "the image's HEALTHCHECK and STOPSIGNAL apply unless the service overrides them",
    run: async (t, podman) => {
      const instructions = `HEALTHCHECK --interval=1s --retries=1 CMD busybox test -e '/dev/shm/is up'
STOPSIGNAL SIGINT`;
      const image = await buildImage(podman, 'settings', instructions);
      const script = `trap 'echo INT; exit' INT; trap 'echo TERM; exit' TERM; echo up; while :; do busybox sleep 0.1; done`;
      const service = { name: 'db', image, command: ['sh', '-c', script] };
      const { start, open, readLog } = createDriver(t, podman);
      const running = await start('image', {
        services: [{ ...service, imageHealth: {}, usesImageStopSignal: true }],
      });
      t.is(await until('a failed check', () => running.check()), 'db: health check failed');
      const container = await podman.run('ps', '--quiet');
      await podman.run('exec', container, 'busybox', 'touch', '/dev/shm/is up');
      await waitUntilHealthy(running);
      // A restarted agent knows the signal too.
      const [adopted] = await open().listRunning();
      adopted?.stop();
      await Promise.all([running.ended, adopted?.ended]);
      // Both drivers follow the container into the same file, so lines may repeat.
      t.deepEqual([...new Set(readLog('image').trim().split('\n'))], ['up', 'INT']);

      const overridden = await start('own', { services: [service] });
      await waitUntilHealthy(overridden);
      overridden.stop();
      await overridden.ended;
      t.is(readLog('own'), 'up\nTERM\n');
    },
  },
  {
    title:
      'services of a Compose file change owners, keep their variables and wait for the health check of an image',
    run: async (t, podman) => {
      const instructions =
        'HEALTHCHECK --interval=1s --retries=1 CMD ["busybox", "false"]\nSTOPSIGNAL SIGKILL';
      const image = await buildImage(podman, 'never-healthy', instructions);
      const file = `ServiceType: Docker
services:
  api:
    image: ${podman.image}
    expose: [9229, 3000]
    environment: {PORT: "3000", SERVICE_NAME: billing, WORD: café}
    command: [sh, -c, "busybox chown 101 /bin/sh && echo $$PORT $$SERVICE_NAME $$WORD naïve"]
  db:
    image: ${image}
    command: [sh, -c, "busybox sleep 3; exit 1"]
  web:
    image: ${podman.image}
    command: [echo, started]
    depends_on: {db: {condition: service_healthy}}
`;
      const [api, dependent] = readFiles(t, { 'compose.yaml': file }).units;
      const { start, readLog } = createDriver(t, podman, { defaultCapabilities: true });
      const { message } = await (await start('api', api?.spec ?? {})).ended;
      t.is(message, 'exit code 0\n3000 billing café naïve');
      await t.throwsAsync(start('web', dependent?.spec ?? {}), {
        message: /^dependency db failed/,
      });
      t.is(readLog('web'), '');
    },
  },
  {
    title:
      "the settings and variables of a service reach its container, and override the cluster's",
    run: async (t, podman) => {
      const allow = { capabilities: ['chown'], hostNetwork: true, devices: ['/dev/zero'] };
      const run = createRunner(podman, createDriver(t, podman, allow));
      const script = `echo "$PORT $SERVICE_NAME $WORD naïve"; cd /proc
        busybox hostname; busybox id -G; ulimit -n; busybox grep CapBnd self/status
        busybox grep -o 192.0.2.7 /etc/hosts; busybox head -c 2 /dev/blank | busybox wc -c
        busybox grep -E ' /(dev/shm|cache) ' mounts | busybox grep -o 'size=[0-9]*k' | busybox sort
        busybox cat sys/net/core/somaxconn; echo x 2> /dev/null > /key || echo read-only`;
      const output = await run('settings', script, {
        ...{ ports: [9229, 3000], hostname: 'shop', groups: ['44'], shmBytes: 2 ** 20 },
        environment: { PORT: '3000', SERVICE_NAME: 'billing', WORD: 'café' },
        ...{
          ulimits: { nofile: { soft: 99, hard: 100 }, nproc: { soft: 8192, hard: 8192 } },
          capabilities: { add: ['CAP_CHOWN'] },
        },
        extraHosts: [{ host: 'other', address: '192.0.2.7' }],
        devices: [{ source: '/dev/zero', target: '/dev/blank', permissions: 'r' }],
        ...{ memoryFolders: ['/cache'], tmpfsOptions: { '/cache': 'size=2m' } },
        ...{
          sysctls: { 'net.core.somaxconn': '77' },
          inlineFiles: [{ target: '/key', data: '', mode: 0o666 }],
        },
      });
      t.deepEqual(
        output.split('\n').filter(line => !line.startsWith('sh:')),
        [
          ...['3000 billing café naïve', 'shop', '0 44', '99', 'CapBnd:\t0000000000000001'],
          ...['192.0.2.7', '2', 'size=1024k', 'size=2048k', '77', 'read-only', ''],
        ],
      );
      const network = execFileSync('readlink', ['/proc/self/ns/net'], { encoding: 'utf8' });
      const hostScript = 'busybox readlink /proc/self/ns/net; busybox tty -s && echo "tty$PORT"';
      const onHost = await run('host', '', {
        ...{ namespaces: { network: 'host' }, ports: [80], isStandard: true },
        ...{
          hasTty: true,
          isStdinOpen: true,
          entrypoint: [],
          command: ['/bin/sh', '-c', hostScript],
        },
      });
      t.is(onHost, `${network}tty\n`);
    },
  },
  {
    title: 'a container cannot reach another instance by its address',
    run: async (t, podman) => {
      const driver = createDriver(t, podman);
      const run = createRunner(podman, driver);
      const target = await driver.start('target', { services: [podman.web] });
      await waitUntilHealthy(target);
      const format = '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}';
      const id = await podman.run('ps', '--quiet');
      const address = await podman.run('inspect', '--format', format, id);
      t.true((await fetch(`http://${address}/sh`, { method: 'HEAD' })).ok);
      const script = `busybox nc -w 2 ${address} 80 < /dev/null 2> /dev/null; echo $?`;
      t.is(await run('alone', script), '1\n');
      const services = [
        { ...podman.web, name: 'idle' },
        { name: 'web', image: podman.image, command: ['sh', '-c', script] },
      ];
      t.is(await run('grouped', script, {}, { services }), 'web | 1\n');
      target.stop();
      await target.ended;
      t.true(await podman.waitUntilEmpty());
    },
  },
  {
    title: 'lines of a container are reassembled and labelled, whatever the size of its writes',
    run: async (t, podman) => {
      const { start, readLog } = createDriver(t, podman);
      const script = `printf 'caf\\303'; echo other >&2; busybox sleep 0.2; printf '\\251\\nb\\n'
        busybox yes é | busybox head -n 9000 | busybox tr -d '\\n'; printf '\\nlast'`;
      const { image } = podman;
      const running = await start('lines', {
        services: [
          { ...podman.web, name: 'idle' },
          {
            name: 'web',
            image,
            command: ['sh', '-c', script],
            namespaces: { network: 'service:idle' },
          },
        ],
      });
      await running.ended;
      const expected = ['café', 'b', 'other', 'é'.repeat(9000), 'last'].map(
        line => `web | ${line}`,
      );
      const lines = readLog('lines').trimEnd().split('\n');
      // The order of stdout and stderr is not defined.
      t.deepEqual(lines.toSorted(byText), expected.toSorted(byText));
    },
  },
  {
    title: 'a seeded volume keeps what the service wrote until the deployed file changes',
    run: async (t, podman) => {
      const run = createRunner(podman, createDriver(t, podman, { externalVolumes: ['theirs'] }));
      const mount = { kind: 'volume', source: 'data', target: '/data', isReadOnly: false };
      const runWith = (instance: string, settings: string) => {
        const files = { 'etc/settings': settings, state: 'initial\n' };
        const entries = Object.entries(files).map(([path, text]) => ({ path, data: base64(text) }));
        const script = 'cd /data; busybox cat etc/settings state; echo written > state';
        const inlineFiles = [{ target: '/data', entries, isSeed: true }];
        return run(instance, script, { mounts: [mount], inlineFiles }, { volumes: ['data'] });
      };
      t.is(await runWith('first', 'one\n'), 'one\ninitial\n');
      t.is(await runWith('second', 'two\n'), 'two\nwritten\n');

      const external = { mounts: [{ ...mount, kind: 'external', source: 'theirs' }] };
      await t.throwsAsync(run('external', 'true', external), { message: /theirs does not exist/ });
      const twoSources = { mounts: [{ ...mount, target: '/data,source=other' }] };
      await t.throwsAsync(run('comma', 'true', twoSources, { volumes: ['data'] }), {
        message: /^Podman cannot mount/,
      });
      await podman.run('volume', 'prune', '--force');
    },
  },
];
