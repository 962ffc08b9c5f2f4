import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import test from 'ava';
import { followCluster } from '../../../src/backup/write/follow.ts';
import { openSource } from '../../../src/cli/backup/open-source.ts';
import { system } from '../../../src/common/platform/system.ts';
import { BackedUpLog } from '../../backup/harness.ts';

test("a backup that starts on a proxy's 404 retries, but only for the maximum age", async t => {
  const proxy = createServer((_, response) => response.writeHead(404).end('404 page not found'));
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => proxy.close().closeAllConnections());
  const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const source = await openSource({ url } as never);
  const reports: string[] = [];
  const follow = (maxAgeMs: number) => {
    const stopper = new AbortController();
    const report = (line: string) => reports.push(line);
    let attemptCount = 0;
    const readLog = async () => {
      attemptCount += 1;
      if (attemptCount < 4) return source.readLog();
      stopper.abort();
      throw new Error('enough');
    };
    const options = { source: { readLog }, maxAgeMs, report, signal: stopper.signal };
    return followCluster(options as never);
  };
  await t.throwsAsync(follow(3_600_000), { message: /enough/ });
  t.regex(reports.join('\n'), /^cannot start the backup: .*check the URL; retrying$/);
  await t.throwsAsync(follow(1), { code: 'notUnderstood' });
});

test('a backup that cannot start ends after the maximum age', async t => {
  const log = new BackedUpLog();
  log.readLog = () => Promise.reject(new Error('it is down'));
  await t.throwsAsync(followCluster({ ...log.options, maxAgeMs: 200 }), {
    message: /failed for 0.2 s.*it is down/,
  });
});

test('a page whose connection goes silent halfway fails after 10 s without data', async t => {
  const proxy = createServer((_, response) =>
    response.writeHead(200, { 'content-type': 'application/octet-stream' }).write('half'),
  );
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => proxy.close().closeAllConnections());
  const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const source = await openSource({ url } as never);
  await t.throwsAsync(source.readLog(), { code: 'serverUnreachable', message: /no data for 10 s/ });
});

test.serial('a long outage of the cluster does not slow down the attempts to start', async t => {
  const [log, stopper] = [new BackedUpLog(), new AbortController()];
  const delaysMs: number[] = [];
  const isDown = (): boolean => delaysMs.length < 30;
  const readLog = log.readLog.bind(log);
  log.readLog = after => (isDown() ? Promise.reject(new Error('it is down')) : readLog(after));
  log.record = () => Promise.resolve(stopper.abort());
  const { setTimeout } = system;
  const skipDelay: typeof setTimeout = (run, delayMs) => {
    if (isDown()) delaysMs.push(delayMs);
    return setTimeout(run, 1);
  };
  Object.assign(system, { setTimeout: skipDelay });
  t.teardown(() => void Object.assign(system, { setTimeout }));
  await followCluster({ ...log.options, signal: stopper.signal, maxAgeMs: 0 });
  t.true(Math.max(...delaysMs) <= 2000, delaysMs.join());
  t.is((await log.readCatalog()).bases.length, 1);
});
