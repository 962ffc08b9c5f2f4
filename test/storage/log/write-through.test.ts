import {
  constants,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { nodeFileSystem } from '../../../src/storage/fs/file-system.ts';
import { writeThroughCases } from './write-through-cases.ts';

for (const { title, run } of writeThroughCases)
  test(title, t => t.notThrowsAsync(async () => run()));

/** Returns, for each open descriptor of the file, whether it has O_DSYNC. Linux only. */
const readDsyncFlags = (path: string): boolean[] =>
  readdirSync('/proc/self/fd').flatMap(descriptor => {
    try {
      if (readlinkSync(`/proc/self/fd/${descriptor}`) !== path) return [];
    } catch {
      // Ignore the descriptor that was used to list the directory, which is closed by now.
      return [];
    }
    const [, flags = ''] =
      /flags:\s*(\d+)/.exec(readFileSync(`/proc/self/fdinfo/${descriptor}`, 'utf8')) ?? [];
    return [(Number.parseInt(flags, 8) & constants.O_DSYNC) !== 0];
  });

test('LogFile.writeThrough writes to a file renamed after opening, and close() releases both the normal and the O_DSYNC descriptor', async t => {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'gossip-raft-through-')));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const [first, moved] = [join(folder, 'first'), join(folder, 'moved')];
  const isLinux = process.platform === 'linux';
  const file = await nodeFileSystem.openLogFile(first);
  await file.write(Buffer.from('......'), 0);
  renameSync(first, moved);
  await file.writeThrough(Buffer.from('ab'), 2);
  t.is(readFileSync(moved, 'utf8'), '..ab..');
  const byValue = (a: boolean, b: boolean) => Number(a) - Number(b);
  if (isLinux) t.deepEqual(readDsyncFlags(moved).sort(byValue), [false, true]);
  await file.close();
  if (isLinux) t.deepEqual(readDsyncFlags(moved), []);
});
