import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import test from 'ava';
import { followCluster } from '../../../../src/cli/backup/continuous/follow.ts';
import { openSource } from '../../../../src/cli/backup/continuous/source.ts';

test("a backup that starts on a proxy's 404 retries, but only for the maximum age", async t => {
  const proxy = createServer((_, response) => response.writeHead(404).end('404 page not found'));
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => proxy.close().closeAllConnections());
  const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const source = await openSource({ url } as never);
  const follow = (maxAgeMs: number) => {
    const stopper = new AbortController();
    const reports: string[] = [];
    const report = (line: string) => reports.push(line) === 2 && stopper.abort();
    const options = { source, maxAgeMs, report, signal: stopper.signal };
    return followCluster(options as never).then(() => reports);
  };
  t.regex((await follow(3_600_000))[1] ?? '', /check the URL; retrying/);
  await t.throwsAsync(follow(1), { code: 'notUnderstood' });
});
