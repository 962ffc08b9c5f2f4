import { execFileSync } from 'node:child_process';
import fs, { mkdirSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join, resolve } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { FolderStore } from '../../src/backup/stores/folder-store.ts';
import { lockDirectory } from '../../src/storage/fs/directory-lock.ts';
import { startCluster } from '../../src/testing/index.ts';
import { until } from '../fixtures/until.ts';
import { createFolder, preload } from '../systems/run-program.ts';

/* Runs servers on the file systems of developers' computers, which a preloaded script imitates. */

/** Starts one server, after `code` has changed the module `fs`. */
async function startWith(t: ExecutionContext, code: string, configuration = {}) {
  const script = join(createFolder(t), 'preload.cjs');
  writeFileSync(
    script,
    `const fs = require('node:fs');
    const fail = code => { throw Object.assign(new Error(code), { code }); };
    ${code};
    require('node:module').syncBuiltinESMExports();`,
  );
  const cluster = await startCluster({
    servers: 1,
    execArgv: ['--require', script],
    configuration,
  });
  t.teardown(() => cluster.stop());
  return cluster;
}

test.serial('startCluster starts on a disk that is 96 % full', async t => {
  const { endpoints } = await startWith(
    t,
    'fs.statfsSync = () => ({ frsize: 2 ** 30, blocks: 256, bavail: 9 })',
  );
  await until('the warning', async () =>
    /nearly full/.test(await (await fetch(`${endpoints[0]}/v1/cluster`)).text()),
  );
  t.is((await fetch(`${endpoints[0]}/v1/kv/a`, { method: 'PUT', body: 'b' })).status, 201);
});

test.serial('a server locks its directory, and restarts, without hard links', async t => {
  const cluster = await startWith(t, "fs.linkSync = () => fail('EPERM')");
  await cluster.restart('n0');
  t.throws(() => lockDirectory(join(cluster.directory, 'data/n0')), {
    message: /is in use by process \d+/,
  });
});

test.serial('a server refuses a file system that cannot sync a directory, and says so', async t => {
  const code = `const { fsyncSync } = fs;
    fs.fsyncSync = fd => (fs.fstatSync(fd).isDirectory() ? fail('EINVAL') : fsyncSync(fd))`;
  const dataDirectory = createFolder(t);
  mkdirSync(join(dataDirectory, 'n0'));
  for (const configuration of [{}, { dataDirectory }]) {
    const { message } = await t.throwsAsync(startWith(t, code, configuration));
    t.regex(message, /the file system of \S+ cannot sync a directory \(EINVAL\)/);
    t.notRegex(message, /permissions/);
  }
});

test.serial('a backup folder that cannot sync a directory says so', async t => {
  const cause = Object.assign(new Error('EINVAL'), { code: 'EINVAL' });
  const { fsync } = fs;
  const replace = (replacement: unknown): void => {
    Object.assign(fs, { fsync: replacement });
    syncBuiltinESMExports();
  };
  replace((_: number, done: (error: Error) => void) => done(cause));
  t.teardown(() => replace(fsync));
  await t.throwsAsync(new FolderStore(createFolder(t)).put('log/1', Buffer.from('x')), {
    message: /^cannot write \S+: the file system of \S+ cannot sync a directory \(EINVAL\)/,
  });
});

test.serial('the limit on open files is known without /proc', t => {
  const module = resolve('dist/src/common/platform/descriptors.js');
  const script = `ulimit -n 256 && "$0" -p "require('${module}').readOpenFilesMax()"`;
  const env = { ...process.env, NODE_OPTIONS: preload('as-macos.js') };
  t.is(execFileSync('sh', ['-c', script, process.execPath], { env, encoding: 'utf8' }), '256\n');
});
