import { readFileSync } from 'node:fs';
import test from 'ava';
import type { LogIndex, Term } from '../../../src/common/types.ts';
import {
  type BackupItem,
  CorruptBackupError,
  encodeItem,
  itemChunkMaxBytes,
} from '../../../src/formats/backup-items.ts';
import { SimulatedFileSystem } from '../../../src/simulation/cluster/file-system.ts';
import { CorruptFileError } from '../../../src/storage/fs/frames.ts';
import {
  type BackupHeader,
  decodeBackup,
  readBackup,
  writeBackup,
} from '../../../src/storage/snapshot/backup-file.ts';
import {
  checkBackupCorruption,
  checkOverlappingBackups,
  sampleBackup,
  sampleHeader,
  sampleItems,
} from './backup-corruption.ts';

const path = '/backup/file';

async function* toAsync(items: readonly BackupItem[]): AsyncGenerator<BackupItem> {
  yield* items;
}
async function readItems(disk: SimulatedFileSystem): Promise<BackupItem[]> {
  const items: BackupItem[] = [];
  for await (const item of readBackup(disk, path)) items.push(item);
  return items;
}
const readHeader = async (disk: SimulatedFileSystem): Promise<BackupHeader> =>
  (await decodeBackup(await disk.openToRead(path), path)).header;
const toStrings = (items: readonly BackupItem[]): string[] =>
  items.map(item =>
    Buffer.from(item.type === 'batch' ? item.batch.data : encodeItem(item)).toString(),
  );

test('writeBackup splits a 42 MiB record into chunks of at most 256 KiB, and readBackup returns it unchanged', async t => {
  // This value is 42 MiB as JSON, too large for one message.
  const value = '\u0001'.repeat(7 * 1024 * 1024);
  const row = ['key', value, 'text/plain', 1, 2, 2, null];
  const bytes = Buffer.from(JSON.stringify({ t: 'keys', items: [row] }));
  const items = [{ type: 'record' as const, bytes, keys: 1 }, ...sampleItems];
  const disk = new SimulatedFileSystem();
  await writeBackup(disk, path, { ...sampleHeader, keys: sampleHeader.keys + 1 }, toAsync(items));
  const content = disk.content(path);
  for (let offset = 8; offset < content.length;) {
    const sizeBytes = content.readUInt32LE(offset);
    t.true(sizeBytes <= itemChunkMaxBytes + 25);
    offset += 8 + sizeBytes;
  }
  t.deepEqual(toStrings(await readItems(disk)), toStrings(items));
  t.deepEqual(await readHeader(disk), {
    ...sampleHeader,
    keys: sampleHeader.keys + 1,
    formatVersion: 3,
  } as BackupHeader);
});

test('a truncated, modified or concatenated backup is rejected', async t => {
  t.is(await checkBackupCorruption(), undefined);
});

test('the error for an invalid backup names the file and the cause', async t => {
  const disk = await sampleBackup(path);
  const intact = disk.content(path);
  for (const [content, message] of [
    [intact.subarray(0, intact.length - 1), /^\/backup\/file is truncated$/],
    [Buffer.concat([intact, intact]), /has extra data after the end of the backup$/],
    [Buffer.from('something else'), /^\/backup\/file is not a backup$/],
    [Buffer.alloc(0), /^\/backup\/file is not a backup$/],
  ] as const) {
    disk.overwrite(path, content);
    await t.throwsAsync(readItems(disk), { instanceOf: CorruptFileError, message });
  }
});

test('writeBackup fails and leaves no file if the keys or journal entries do not match the counts in the backup header', async t => {
  const rest = sampleItems.slice(1);
  const batches = sampleItems.filter(({ type }) => type === 'batch');
  const records = sampleItems.filter(({ type }) => type === 'record');
  for (const [items, message] of [
    [rest, /expected 2 keys, but found 0/],
    [records, /expected journal entries 5 to 10, but found none/],
    [[...records, ...batches.slice(0, 1)], /expected journal entries 5 to 10, but found 5 to 6/],
    [[...records, ...batches.slice(1)], /expected journal entries 5 to 10, but found 7 to 10/],
    [[...records, ...sampleItems], /expected 2 keys, but found 4/],
    [
      [...records, ...batches.filter((_, index) => index !== 1)],
      /expected journal entry 7, but found 9/,
    ],
  ] as const) {
    const disk = new SimulatedFileSystem();
    await t.throwsAsync(writeBackup(disk, path, sampleHeader, toAsync(items)), {
      instanceOf: CorruptBackupError,
      message,
    });
    t.deepEqual(disk.paths(), []);
  }
});

test('a backup in format version 1 is readable', async t => {
  const disk = new SimulatedFileSystem(
    new Map([[path, readFileSync('test/fixtures/format-1.backup')]]),
  );
  const header = await readHeader(disk);
  t.is(header.clusterName, 'gossip-raft');
  t.is(header.clusterId, undefined);
  t.deepEqual(header.position, { term: 1 as Term, index: 11 as LogIndex });
  const items = await readItems(disk);
  t.deepEqual(toStrings(items.filter(({ type }) => type === 'batch')), [
    '[{"a":1},{"a":2}]',
    '[{"a":3}]',
    '[{"a":4},{"a":5}]',
    '[{"a":"ä€😀"}]',
  ]);
  t.true(toStrings(items)[0]?.startsWith('{"t":"head","appliedIndex":11,'));
});

test('a backup with a newer format version is rejected', async t => {
  const disk = await sampleBackup(path, { ...sampleHeader, formatVersion: 4 } as BackupHeader);
  await t.throwsAsync(readItems(disk), { message: /has format version 4, but this release reads/ });
});

test('writeBackup publishes its own file while a second backup to the same path runs', async t => {
  t.is(await checkOverlappingBackups(), undefined);
});
