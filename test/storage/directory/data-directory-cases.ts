import assert from 'node:assert/strict';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { openDataDirectory } from '../../../src/storage/directory/data-directory.ts';
import { installState } from '../../../src/storage/directory/install-state.ts';
import { lockDirectory, lockDirectoryForReading } from '../../../src/storage/fs/directory-lock.ts';
import { type FileSystem, nodeFileSystem } from '../../../src/storage/fs/file-system.ts';
import { quarantineFiles } from '../../../src/storage/fs/quarantine.ts';
import type { Case } from '../../fixtures/cases.ts';
import { addForeignFiles, assertForeignFilesIntact } from '../../fixtures/foreign-files.ts';

const owner = { clusterName: 'test', nodeId: 'n0' };
/** A file system that skips fsync. These cases simulate process crashes, not power loss. */
const disk: FileSystem = {
  ...nodeFileSystem,
  syncDirectory: () => undefined,
  writeAndSync: writeFileSync,
};
const stateFiles = {
  old: ['entries-1-1-1-1.jrn', 'log-0000000000000001.wal', 'raft.db'],
  new: ['entries-1-1-1-1.jrn', 'snapshot-0000000000000009-fetched.snap'],
};
type Generation = keyof typeof stateFiles;

const inDirectory = (title: string, check: (path: string) => void | Promise<void>): Case => ({
  title,
  async run() {
    const path = mkdtempSync(join(tmpdir(), 'gossip-raft-volume-'));
    try {
      await check(path);
    } finally {
      rmSync(path, { recursive: true });
    }
  },
});

/** Opens the directory as a server does, and returns its ID. */
async function start(path: string): Promise<string> {
  const { lock, metadata } = await openDataDirectory(path, owner, disk).catch((error: Error) =>
    assert.fail(error.message),
  );
  lock.release();
  return metadata.directoryId;
}

async function writeState(path: string, generation: Generation): Promise<void> {
  const id = await start(path);
  for (const name of stateFiles[generation]) writeFileSync(join(path, name), `${generation} ${id}`);
}

async function assertState(path: string, generation: Generation): Promise<void> {
  const id = await start(path);
  const allStateFiles = [...stateFiles.old, ...stateFiles.new];
  const presentFiles = readdirSync(path).filter(
    name => allStateFiles.includes(name) || name.startsWith('.gossip'),
  );
  assert.deepEqual(new Set(presentFiles), new Set(stateFiles[generation]));
  for (const name of presentFiles)
    assert.equal(readFileSync(join(path, name), 'utf8'), `${generation} ${id}`);
}

const crash = new Error('simulated crash');

/** A disk on which every directory operation after the first `count` fails. */
function crashAfter(count: number): FileSystem {
  let remaining = count;
  const withCallCount =
    <Arguments extends unknown[], Result>(operation: (...args: Arguments) => Result) =>
    (...args: Arguments): Result => {
      remaining -= 1;
      if (remaining < 0) throw crash;
      return operation(...args);
    };
  return {
    ...disk,
    rename: withCallCount(disk.rename),
    makeDirectory: withCallCount(disk.makeDirectory),
    syncDirectory: withCallCount(disk.syncDirectory),
    inBackground: {
      ...disk.inBackground,
      removeDirectory: withCallCount(disk.inBackground.removeDirectory),
    },
  };
}

export const dataDirectoryCases: readonly Case[] = [
  inDirectory('the lock holds on a long path, through a symlink and without its PID file', root => {
    const path = join(root, 'a'.repeat(250), 'b'.repeat(250));
    mkdirSync(path, { recursive: true });
    symlinkSync(path, join(root, 'alias'));
    const lock = lockDirectory(path);
    assert.throws(() => lockDirectory(join(root, 'alias')), /in use by process \d+;/);
    rmSync(join(path, 'lock'));
    assert.throws(() => lockDirectory(path, () => assert.fail('ran without the lock')), /in use/);
    assert.throws(() => lockDirectoryForReading(path), /in use/);
    lock.release();
    const nextLock = lockDirectory(path);
    lock.release();
    assert.throws(() => lockDirectory(path), /in use by process/);
    nextLock.release();
    assert.deepEqual(readdirSync(path), []);
  }),
  inDirectory('readers share the lock, write nothing and keep a server out', path => {
    const readers = [lockDirectoryForReading(path), lockDirectoryForReading(path)];
    assert.throws(() => lockDirectory(path), /in use/);
    assert.deepEqual(readdirSync(path), []);
    for (const reader of readers) reader.release();
    lockDirectory(path).release();
  }),
  inDirectory('a live PID blocks the directory only in a PID file of an older release', path => {
    const legacy = { pid: process.pid, startedAt: '' };
    writeFileSync(join(path, 'lock'), JSON.stringify(legacy));
    assert.throws(() => lockDirectory(path), /in use by process/);
    assert.throws(() => lockDirectoryForReading(path), /in use by process/);
    writeFileSync(join(path, 'lock'), JSON.stringify({ ...legacy, host: 'killed-container' }));
    lockDirectory(path).release();
  }),
  inDirectory('a foreign file named lock is kept, and a blank PID file is replaced', path => {
    writeFileSync(join(path, 'lock'), 'notes');
    assert.throws(() => lockDirectory(path), /that name is reserved/);
    assert.equal(readFileSync(join(path, 'lock'), 'utf8'), 'notes');
    for (const blank of ['', '\0\0\0']) {
      writeFileSync(join(path, 'lock'), blank);
      lockDirectory(path).release();
    }
  }),
  inDirectory('a start and a quarantine leave foreign files alone', async path => {
    addForeignFiles(path);
    await start(path);
    for (const day of [1, 2, 3, 4]) mkdirSync(join(path, `damaged-2020-01-0${day}T00-00-00.000Z`));
    await quarantineFiles(disk, path, []);
    assert.equal(readdirSync(path).filter(name => name.startsWith('damaged-2')).length, 4);
    assertForeignFilesIntact(path);
  }),
  inDirectory(
    'installing new state into a data directory leaves either the old or the new state if interrupted at any step',
    async root => {
      const outcomes = new Set<Generation>();
      for (let count = 0, isDone = false; !isDone; count += 1) {
        const path = join(root, String(count));
        addForeignFiles(path);
        await writeState(path, 'old');
        try {
          await installState(crashAfter(count), path, staging => writeState(staging, 'new'));
          isDone = true;
        } catch (error) {
          assert.equal(error, crash);
        }
        await start(path);
        const backupDirectory = readdirSync(path).find(name => name.startsWith('before-recovery-'));
        const outcome = backupDirectory === undefined ? 'old' : 'new';
        await assertState(path, outcome);
        if (backupDirectory !== undefined) await assertState(join(path, backupDirectory), 'old');
        assertForeignFilesIntact(path);
        outcomes.add(outcome);
      }
      assert.deepEqual([...outcomes], ['old', 'new']);
    },
  ),
  inDirectory(
    'installing new state into a data directory syncs each phase to disk before continuing or returning',
    async path => {
      await writeState(path, 'old');
      const unsyncedPaths = new Set<string>();
      let wasPhaseChange = false;
      const recordingFileSystem: FileSystem = {
        ...disk,
        syncDirectory: directory => unsyncedPaths.delete(directory),
        rename(from, to) {
          const isPhaseChange = basename(from).startsWith('.gossip-raft-');
          if (isPhaseChange || wasPhaseChange) assert.deepEqual([...unsyncedPaths], []);
          wasPhaseChange = isPhaseChange;
          unsyncedPaths.add(dirname(from)).add(dirname(to));
          disk.rename(from, to);
        },
      };
      await installState(recordingFileSystem, path, staging => writeState(staging, 'new'));
      assert.deepEqual([...unsyncedPaths], []);
    },
  ),
];
