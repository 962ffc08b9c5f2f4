import { execFile } from 'node:child_process';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import test from 'ava';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { streamSocketCases } from './stream-socket-cases.ts';

for (const { title, run } of streamSocketCases)
  test.serial(title, t => t.notThrowsAsync(async () => await run()));

test.serial('a tail on a socket keeps its process alive until it ends', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const program = `
    import { createClient } from '${pathToFileURL(resolve('dist/src/sdk/client.js'))}';
    const { log } = createClient({ endpoints: ['${cluster.url}'] });
    await log.append([{}]);
    const [lone, shared] = [log.tail({ from: 1 }), log.tail({ from: 1 })];
    await lone.next();
    await shared.next();
    lone.close();
    setTimeout(() => log.append([{}]), 500).unref();
    for await (const { seq } of shared) {
      process.stdout.write(String(seq));
      break;
    }`;
  const { stdout } = await promisify(execFile)(process.execPath, [
    '--input-type=module',
    '-e',
    program,
  ]);
  t.is(stdout, '2');
});
