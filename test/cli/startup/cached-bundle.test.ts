import { execFileSync } from 'node:child_process';
import { cpSync, readdirSync, readFileSync, realpathSync, statSync, symlinkSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';
import test from 'ava';
import { testOnPosix } from '../../fixtures/prerequisites.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';

test('each default import of the CommonJS bundle is what an ES module would receive', async t => {
  const imports = readFileSync('dist/cli.cjs', 'utf8').matchAll(/__toESM\(require\("(.+?)"\)/g);
  const names = new Set([...imports].map(([, name = '']) => name));
  t.true(names.has('koa'));
  // Only named exports of echarts are used, and it has no default export.
  names.delete('echarts');
  for (const name of names) {
    t.is(typeof createRequire(import.meta.url)(name), typeof (await import(name)).default, name);
  }
});

testOnPosix('symlinks and SIGTERM')(
  'a server caches the bytecode of its bundle, and a restart accepts that cache or a warmed one',
  async t => {
    const cluster = await TestCluster.create(t, { count: 1 });
    const root = join(realpathSync(cluster.folder), 'program');
    const programFiles = readdirSync('dist').filter(name => /\.c?js$/.test(name));
    for (const path of ['package.json', ...programFiles.map(name => `dist/${name}`)]) {
      cpSync(path, join(root, path));
    }
    symlinkSync(resolve('node_modules'), join(root, 'node_modules'));
    cluster.extraFlags.set('n0', ['--http', String(cluster.gatewayPort)]);
    const startAndStop = async () => {
      cluster.startServer('n0', [], join(root, 'dist/main.js'));
      await cluster.leader();
      cluster.signal('n0', 'SIGTERM');
      t.is(await cluster.waitForExit('n0'), 0);
      const directory = join(root, 'dist/code-cache');
      return join(directory, readdirSync(directory).join());
    };
    const path = await startAndStop();
    const { mtimeMs, size } = statSync(path);
    for (const name of [join(root, 'dist/cli.cjs'), 'node_modules/koa/']) {
      t.true(readFileSync(path).includes(name), name);
    }
    t.is(statSync(await startAndStop()).mtimeMs, mtimeMs);

    execFileSync(process.execPath, [join(root, 'dist/warm-cache.js')]);
    const warmed = statSync(path);
    t.true(warmed.size > size);
    t.is(statSync(await startAndStop()).mtimeMs, warmed.mtimeMs);
  },
);
