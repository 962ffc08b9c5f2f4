import test from 'ava';
import { createEngine, testOnEngines } from '../fixtures/engines.ts';
import { isIsolated } from '../fixtures/namespaces.ts';
import { until } from '../fixtures/until.ts';
import { createDriver, waitUntilHealthy } from './container-cases.ts';
import { packImages } from './discovery/debian-images.ts';

if (isIsolated) {
  test('a run that hangs is killed with its children, and counts as one failure', async t => {
    const engine = createEngine();
    await engine.start();
    const images = { programs: { busybox: 'busybox' }, files: {}, instructionsByImage: {} };
    await (await packImages(images))(engine);
    const image = 'localhost/base';
    const command = ['sh', '-c', 'if busybox rm /dev/shm/hang; then sleep 500; true; fi'];
    const health = { command, intervalMs: 200, timeoutMs: 5000, retries: 2, startMs: 0 };
    const services = [{ name: 'web', image, command: ['sleep', '600'], health }];
    const running = await createDriver(t, engine, { images: [image] }).start('one', { services });
    t.teardown(async () => {
      running.kill();
      await running.ended;
      await engine.stop();
    });
    await waitUntilHealthy(running);
    const container = await engine.run('ps', '--quiet');
    const busybox = (...args: string[]) => engine.run('exec', container, 'busybox', ...args);
    await busybox('touch', '/dev/shm/hang');
    await until('the run that hangs', async () => {
      t.is(await running.check(), '');
      return (await busybox('ls', '/dev/shm')) === '';
    });
    t.is(await running.check(), '');
    t.notRegex(await busybox('ps'), /sleep 500/);
  });
} else {
  const file = 'test/e2e/container-health.test.ts';
  await testOnEngines('a health check ends at its timeout', {
    file,
    count: 1,
    programs: ['busybox'],
  });
}
