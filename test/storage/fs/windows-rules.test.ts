import { execFile } from 'node:child_process';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import type { ExecutionContext } from 'ava';
import { testOnLinux } from '../../fixtures/prerequisites.ts';
import { createFolder, preload } from '../../systems/run-program.ts';

const test = testOnLinux('the imitation of Windows reads /proc');
const storage = resolve('dist/src/storage');

/** Runs code in an empty folder under the file rules of Windows, and returns what it prints. */
async function run(t: ExecutionContext, code: string): Promise<string> {
  const program = `
    import fs from 'node:fs';
    import { installState } from '${storage}/directory/install-state.js';
    import { lockDirectory, lockDirectoryForReading } from '${storage}/fs/directory-lock.js';
    import { nodeFileSystem as files } from '${storage}/fs/file-system.js';
    const print = text => process.stdout.write(text + ';');
    const attempt = action => { try { action(); print('ok'); } catch (error) { print(error.code ?? error.message); } };
    ${code}`;
  const env = { ...process.env, NODE_OPTIONS: preload('windows-rules.js') };
  const args = ['--input-type=module', '--eval', program];
  return (await promisify(execFile)(process.execPath, args, { cwd: createFolder(t), env })).stdout;
}

test('renames, removals and directory syncs succeed although a scanner holds each file', async t => {
  const code = `
    files.writeAndSync('a', 'vote');
    attempt(() => fs.renameSync('a', 'b'));
    files.rename('a', 'b');
    files.syncDirectory('.');
    await files.inBackground.rename('b', 'c');
    await files.inBackground.copy('c', 'd');
    await files.inBackground.copy('c', 'e');
    files.remove('c');
    await files.inBackground.remove('d');
    await files.inBackground.syncDirectory('.');
    print(files.list('.') + ' ' + files.readTextIfPresent('e'));`;
  t.is(await run(t, code), 'EPERM;e vote;');
});

test('a replacement fails if the file stays open, and waits in the background until it closes', async t => {
  const code = `
    for (const name of ['old', 'new']) files.writeAndSync(name, name);
    const reader = fs.openSync('old', 'r');
    attempt(() => files.rename('new', 'old'));
    setTimeout(fs.closeSync, 2000, reader);
    await files.inBackground.rename('new', 'old');
    print(files.readTextIfPresent('old'));`;
  t.is(await run(t, code), 'EPERM;new;');
});

test('a failed sync is not retried', async t => {
  const code = `
    fs.fsyncSync = () => { print('sync'); throw Object.assign(new Error(), { code: 'EPERM' }); };
    (await import('node:module')).syncBuiltinESMExports();
    attempt(() => files.writeAndSync('a', ''));
    attempt(() => files.syncDirectory('.'));`;
  t.is(await run(t, code), 'sync;EPERM;sync;EPERM;');
});

test('installState renames its folder once the files in it have closed', async t => {
  const code = `
    await installState(files, process.cwd(), async staging => {
      setTimeout(fs.closeSync, 100, fs.openSync(staging + '/metadata.json', 'w'));
    });
    print(files.list('.'));`;
  t.is(await run(t, code), 'metadata.json;');
});

test('a writer excludes writers and readers, and readers exclude writers but create no file', async t => {
  const code = `
    files.writeAndSync('metadata.json', '{}');
    const writer = lockDirectory('.');
    attempt(() => lockDirectory('.'));
    attempt(() => lockDirectoryForReading('.'));
    writer.release();
    const readers = [lockDirectoryForReading('.'), lockDirectoryForReading('.')];
    attempt(() => lockDirectory('.'));
    print(files.list('.'));
    for (const reader of readers) reader.release();
    attempt(() => lockDirectory('.'));`;
  t.regex(
    await run(t, code),
    /^(?:the data directory \. is in use[^;]*;[^;]*;){3}metadata\.json;ok;$/,
  );
});

test("the lock replaces a PID file from Linux, but not a user's file", async t => {
  const code = `
    for (const text of ['{"pid":1,"startedAt":"1","host":"other"}', 'my notes']) {
      fs.writeFileSync('lock', text);
      attempt(() => lockDirectory('.').release());
      print(files.readTextIfPresent('lock'));
    }`;
  t.regex(await run(t, code), /^ok;undefined;lock is not a gossip-raft lock file.*;my notes;$/);
});
