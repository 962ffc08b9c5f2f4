import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import type { ContainerAllowList } from '../../src/orchestrator/drivers/container/container-start.ts';
import { DockerDriver } from '../../src/orchestrator/drivers/container/docker-driver.ts';
import { readFileTail } from '../../src/orchestrator/logs/log-files.ts';
import type { InstanceSpec, RunningInstance } from '../../src/orchestrator/spec/driver.ts';
import type { AllowList } from '../../src/orchestrator/spec/requirements.ts';
import type { TestEngine } from '../fixtures/engines.ts';
import type { Podman } from '../fixtures/podman.ts';
import { until } from '../fixtures/until.ts';

export type ContainerCase = {
  readonly title: string;
  readonly run: (t: ExecutionContext, podman: Podman) => Promise<void>;
};

const cycles = 20;

/** Creates a Docker driver, configured as in an agent, and a helper that starts a unit with it. */
export function createDriver(t: ExecutionContext, engine: TestEngine, allow: AllowList = {}) {
  process.env['DOCKER_HOST'] = `unix://${engine.socketPath}`;
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-agent-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const open = (): DockerDriver =>
    new DockerDriver({
      owner: { cluster: 'test', node: 'n0', folder },
      allow: {
        images: ['localhost/busybox'],
        mounts: [join(folder, 'shared')],
        pull: false,
        ...allow,
      } as ContainerAllowList,
    });
  const driver = open();
  const start = (
    instance: string,
    unit: object,
    signal: AbortSignal = new AbortController().signal,
  ) => {
    const work: InstanceSpec = {
      ...{ instance, epoch: 7, deployment: 'shop', unit: 'web', replica: 0 },
      content: JSON.stringify(unit),
    };
    return driver.start(work, signal);
  };
  const readLog = (instance: string): string =>
    readFileTail(join(folder, instance, 'output.log'), 2 ** 20).toString();
  return { folder, open, start, readLog };
}

export const waitUntilHealthy = (running: RunningInstance): Promise<true> =>
  until('the instance to become healthy', async () => (await running.check()) === '');

const health = { intervalMs: 500, timeoutMs: 2000, retries: 10, startMs: 0 };

export const containerCases: readonly ContainerCase[] = [
  {
    title:
      'a group of containers starts in dependency order, is adopted by a restarted driver and is cleaned up',
    run: async (t, podman) => {
      const { open, start } = createDriver(t, podman);
      const { web, image } = podman;
      const files = { kind: 'volume', source: 'files', target: '/data' };
      const running = await start('one', {
        volumes: ['files'],
        services: [
          {
            ...{ ...web, isReadOnly: true, memoryFolders: ['/tmp'] },
            after: [{ service: 'store', is: 'healthy' }],
            // Services of a unit resolve each other by name on their private network.
            health: { ...health, command: ['busybox', 'wget', '-O-', 'http://store/made'] },
          },
          {
            ...{ ...web, name: 'store', command: ['httpd', '-f', '-h', '/data'], ports: [] },
            after: [{ service: 'make', is: 'completed' }],
            health: { ...health, command: ['busybox', 'test', '-f', '/data/made'] },
            mounts: [{ ...files, isReadOnly: true }],
          },
          {
            ...{ name: 'make', image, command: ['sh', '-c', 'echo yes > /data/made; echo made'] },
            mounts: [{ ...files, isReadOnly: false }],
          },
        ],
      });
      await waitUntilHealthy(running);
      const [adopted, ...others] = await open().listRunning();
      t.like(adopted, { instance: 'one', epoch: 7, addresses: running.addresses });
      t.is(others.length, 0);
      adopted?.stop();
      t.regex((await running.ended).message, /^web: exit code 137.*\nmake \| made$/);
      await adopted?.ended;
      t.deepEqual(await open().listRunning(), []);
      t.regex(await podman.run('volume', 'ls', '--quiet'), /^shop\.files\.\w+$/);
      await podman.run('volume', 'prune', '--force');
      t.true(await podman.waitUntilEmpty());
    },
  },
  {
    title:
      'a container runs without Linux capabilities, receives its environment variables and must use an allow-listed image',
    run: async (t, podman) => {
      const { start, folder } = createDriver(t, podman);
      const { image } = podman;
      const command = ['sh', '-c', 'busybox grep -E "^(Cap|NoNew)" /proc/self/status; busybox env'];
      const running = await start('two', {
        services: [{ name: 'web', image, command, ports: [80], environment: { COLOUR: 'blue' } }],
      });
      t.like(await running.ended, { isSuccess: true });
      const output = readFileSync(join(folder, 'two', 'output.log'), 'utf8');
      t.is(output.match(/^Cap\w+:\t0{16}$/gm)?.length, 5, output);
      t.regex(output, /^NoNewPrivs:\t1$/m);
      for (const line of ['COLOUR=blue', 'PORT=80', 'SERVICE_EPOCH=7', 'SERVICE_INSTANCE=two']) {
        t.true(output.split('\n').includes(line), line);
      }
      await t.throwsAsync(start('three', { services: [{ name: 'web', image: 'nginx' }] }), {
        message:
          'web: the image nginx is not allowed on this server: add "nginx" to workloads.allow.images',
      });
      const missingImageService = { name: 'web', image: 'localhost/busybox:9' };
      await t.throwsAsync(start('three', { services: [missingImageService] }), {
        message: /^the image localhost\/busybox:9 is not on this server/,
      });
      t.true(await podman.waitUntilEmpty());
    },
  },
  {
    title: 'a container that exceeds its memory limit is killed and the reason is reported',
    run: async (t, podman) => {
      const { start } = createDriver(t, podman);
      const { image } = podman;
      const command = ['sh', '-c', 'echo begin; x=a; while true; do x=$x$x; done'];
      const running = await start('four', {
        services: [{ name: 'web', image, command, memoryMib: 16 }],
      });
      const { isSuccess, message } = await running.ended;
      t.false(isSuccess);
      t.regex(message, /^exit code 137.*most likely over its memory limit of 16 MiB\nbegin$/);
    },
  },
  {
    title: 'an instance is not reported as ended while the container engine is down',
    run: async (t, podman) => {
      const { open, start } = createDriver(t, podman);
      const running = await start('five', { services: [podman.web] });
      await waitUntilHealthy(running);
      let hasEnded = false;
      const ended = running.ended.finally(() => {
        hasEnded = true;
      });
      await podman.stop();
      await t.throwsAsync(open().listRunning(), { message: /^no container engine responds/ });
      running.stop();
      t.false(hasEnded);
      await podman.start();
      t.like(await ended, { isSuccess: false });
      t.deepEqual(await open().listRunning(), []);
      t.true(await podman.waitUntilEmpty());
    },
  },
  {
    title: 'cancelling the start of an instance removes the containers created so far',
    run: async (t, podman) => {
      const { start } = createDriver(t, podman);
      const { web, image } = podman;
      const controller = new AbortController();
      const dependent = { ...web, after: [{ service: 'make', is: 'completed' }] };
      const initService = { name: 'make', image, command: ['sleep', '1000'] };
      const startPromise = start('six', { services: [dependent, initService] }, controller.signal);
      await until('the first container', async () => (await podman.run('ps', '-q')) !== '');
      controller.abort(new Error('start cancelled'));
      await t.throwsAsync(startPromise, { message: 'start cancelled' });
      t.true(await podman.waitUntilEmpty());
    },
  },
  {
    title: `starting and killing containers ${cycles} times leaks no resources`,
    run: async (t, podman) => {
      const { start } = createDriver(t, podman);
      const times: number[] = [];
      for (let cycle = 0; cycle < cycles; cycle += 1) {
        const beganAtMs = performance.now();
        const running = await start(`cycle-${cycle}`, { services: [podman.web] });
        times.push(performance.now() - beganAtMs);
        running.kill();
        await running.ended;
      }
      const sortedTimes = times.toSorted((a, b) => a - b).map(Math.round);
      t.log(
        `create and start: median ${sortedTimes[cycles / 2]} ms, at most ${sortedTimes.at(-1)} ms`,
      );
      t.true(await podman.waitUntilEmpty());
    },
  },
];
