import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { noPosition } from '../../../src/consensus/state/position.ts';
import type { LogIndex, Term } from '../../../src/consensus/state/types.ts';
import { openDataDirectory } from '../../../src/storage/directory/data-directory.ts';
import { type LogFile, nodeFileSystem } from '../../../src/storage/fs/file-system.ts';
import { openServerStorage } from '../../../src/storage/server-storage.ts';
import { testOnLinux, testOnPosix } from '../../fixtures/prerequisites.ts';
import { until } from '../../fixtures/until.ts';
import { entry } from '../crash-points.ts';
import { dataDirectoryCases } from './data-directory-cases.ts';

const owner = { clusterName: 'test', nodeId: 'n0' };

function createTempDir(t: ExecutionContext): string {
  const path = mkdtempSync(join(tmpdir(), 'gossip-raft-data-'));
  t.teardown(() => rmSync(path, { recursive: true }));
  return path;
}
const sortNames = (names: readonly string[]): string[] =>
  names.toSorted((a, b) => (a < b ? -1 : 1));
const readProcessState = (pid: number): string =>
  readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.[0] ?? '';

test('openDataDirectory deletes temporary files left by a crash and keeps unrelated files', async t => {
  const path = createTempDir(t);
  (await openDataDirectory(path, owner, nodeFileSystem)).lock.release();
  const temporary = ['snapshot.new', 'entries.new', 'metadata.json.new', 'snapshot.part'];
  const drafts = ['lock.999999999', 'lock.dead.999999999'];
  const unrelatedFiles = [`lock.${process.ppid}`, 'new', 'notes.newer', 'lock.txt'];
  const text = JSON.stringify({ pid: 999_999_999, startedAt: '' });
  for (const name of [...temporary, ...drafts, ...unrelatedFiles])
    writeFileSync(join(path, name), text);
  const { lock, isNew } = await openDataDirectory(path, owner, nodeFileSystem);
  t.false(isNew);
  t.deepEqual(
    sortNames(readdirSync(path)),
    sortNames(['lock', 'metadata.json', ...unrelatedFiles]),
  );
  lock.release();
});

for (const { title, run } of dataDirectoryCases) {
  const check = (t: ExecutionContext) => t.notThrowsAsync(async () => run());
  if (/PID file|^readers share/.test(title)) testOnPosix('PID files')(title, check);
  else test(title, check);
}

testOnLinux('/proc').serial(
  'openDataDirectory takes over the lock file of a zombie process, but not that of a running process',
  async t => {
    const path = createTempDir(t);
    // The shell execs `sleep`, which never reaps its child.
    const parent = spawn('sh', ['-c', 'sleep 60 & echo $!; exec sleep 60']);
    t.teardown(() => parent.kill('SIGKILL'));
    const [line] = await once(parent.stdout, 'data');
    const pid = Number(String(line).trim());
    await until('the exec', () => readFileSync(`/proc/${parent.pid}/comm`, 'utf8') === 'sleep\n');
    process.kill(pid, 'SIGKILL');
    await until('the owner is a zombie', () => readProcessState(pid) === 'Z');
    writeFileSync(join(path, 'lock'), JSON.stringify({ pid, startedAt: '' }));
    await t.notThrowsAsync(async () =>
      (await openDataDirectory(path, owner, nodeFileSystem)).lock.release(),
    );
    writeFileSync(join(path, 'lock'), JSON.stringify({ pid: process.ppid, startedAt: '' }));
    await t.throwsAsync(openDataDirectory(path, owner, nodeFileSystem), {
      message: /in use by process/,
    });
  },
);

testOnPosix('file modes')(
  'openDataDirectory creates the directory with mode 0700 and metadata.json with mode 0600',
  async t => {
    const path = join(createTempDir(t), 'n0');
    (await openDataDirectory(path, owner, nodeFileSystem)).lock.release();
    t.is(statSync(path).mode & 0o777, 0o700);
    t.is(statSync(join(path, 'metadata.json')).mode & 0o777, 0o600);
  },
);

test('openServerStorage fails and closes the log when the term in metadata.json is lower than the term of the last log entry', async t => {
  const path = join(createTempDir(t), 'n0');
  const openFiles = new Set<LogFile>();
  const openLogFile = async (name: string): Promise<LogFile> => {
    const file = await nodeFileSystem.openLogFile(name);
    openFiles.add(file);
    const close = file.close.bind(file);
    return Object.assign(file, { close: () => close().finally(() => openFiles.delete(file)) });
  };
  const open = () =>
    openServerStorage({
      ...owner,
      fileSystem: { ...nodeFileSystem, openLogFile },
      dataDirectory: path,
      tailMaxBytes: 1000,
      segmentMaxBytes: 1000,
      reserveBytes: 1,
      listener: { persisted: () => undefined, failed: error => t.fail(error.message) },
      load: async () => ({ position: noPosition, isFetched: false, damaged: [] }),
    });
  const first = await open();
  const oldMetadata = readFileSync(join(path, 'metadata.json'));
  first.metadata.persistVote(3 as Term, undefined);
  first.log.append([entry(1, 3)], 0);
  await first.close();
  const reopened = await open();
  t.is(reopened.recovered.lastIndex, 1 as LogIndex);
  await reopened.close();
  writeFileSync(join(path, 'metadata.json'), oldMetadata);
  await t.throwsAsync(open(), { message: /older than the log \(term 0, .*term 3/ });
  t.is(openFiles.size, 0);
});
