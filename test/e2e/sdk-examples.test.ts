import { execFile } from 'node:child_process';
import { copyFileSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { captureAll, pages } from '../docs/pages.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';

const run = promisify(execFile);
/** Its consumer needs PostgreSQL and never exits. `docs/read-model.extended.test.ts` runs it. */
const readModelPage = 'docs/guides/read-model.md';

for (const { path, text } of pages.filter(page => page.path !== readModelPage)) {
  for (const [index, example] of captureAll(text, /^```js\n(.*?)^```$/gms).entries()) {
    test.serial(`JavaScript example ${index + 1} of ${path} runs and exits cleanly`, async t => {
      const startsOwnServers = example.includes('runServer');
      const cluster = await TestCluster.create(t, { count: startsOwnServers ? 3 : 1 });
      const cwd = cluster.folder;
      copyFileSync(join(cwd, 'client.json'), join(cwd, 'cluster-configuration.json'));
      mkdirSync(join(cwd, 'node_modules'));
      symlinkSync(process.cwd(), join(cwd, 'node_modules/gossip-raft'));
      symlinkSync(resolve('node_modules/bullmq'), join(cwd, 'node_modules/bullmq'));
      // An example may import a state machine from a block of the same page that names its file.
      const machineFlags = captureAll(example, /from '\.\/(.+)'/g).flatMap(name => {
        const [module = ''] = captureAll(text, new RegExp(`^\`{3}js ${name}\n(.*?)^\`{3}$`, 'gms'));
        writeFileSync(join(cwd, name), module);
        return ['--machine', join(cwd, name)];
      });
      if (!startsOwnServers) {
        cluster.extraFlags.set('n0', machineFlags);
        cluster.startServer('n0');
        cluster.startGateway();
        await cluster.leader();
      }
      writeFileSync(
        join(cwd, 'example.mjs'),
        example.replaceAll('http://127.0.0.1:8000', cluster.url),
      );
      const { stderr } = await run(process.execPath, ['example.mjs'], { cwd, timeout: 60_000 });
      t.is(stderr, '');
    });
  }
}
