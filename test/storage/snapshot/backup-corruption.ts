import { type LogIndex, mebibyte, type Term } from '../../../src/common/types.ts';
import type { BackupItem } from '../../../src/formats/backup-items.ts';
import { SimulatedFileSystem } from '../../../src/simulation/cluster/file-system.ts';
import { CorruptFileError } from '../../../src/storage/fs/frames.ts';
import {
  type BackupHeader,
  readBackup,
  writeBackup,
} from '../../../src/storage/snapshot/backup-file.ts';

/*
 * Checks that a modified backup can never be read successfully. A small backup is truncated and
 * bit-flipped at every byte, has each frame removed, duplicated and swapped, and has data appended.
 */

const record = (value: object, keys = 0): BackupItem => ({
  type: 'record',
  keys,
  bytes: Buffer.from(JSON.stringify(value)),
});
const batch = (firstSeq: number): BackupItem => ({
  type: 'batch',
  batch: {
    index: 2 * firstSeq,
    term: 3,
    wallMs: 1,
    firstSeq,
    count: 2,
    data: Buffer.from('[1,2]'),
  },
});

export const sampleItems: readonly BackupItem[] = [
  record({ t: 'keys', items: [1, 2] }, 2),
  record({ t: 'locks', items: [] }),
  batch(5),
  batch(7),
  batch(9),
];
export const sampleHeader: BackupHeader = {
  clusterName: 'test',
  clusterId: 'an-id',
  position: { term: 3 as Term, index: 40 as LogIndex },
  keys: 2,
  firstSeq: 5,
  lastSeq: 10,
  madeAt: '2026-01-01T00:00:00.000Z',
};

export async function sampleBackup(
  path: string,
  header = sampleHeader,
): Promise<SimulatedFileSystem> {
  const disk = new SimulatedFileSystem();
  await writeBackup(
    disk,
    path,
    header,
    (async function* () {
      yield* sampleItems;
    })(),
  );
  return disk;
}

/** Checks that a backup is complete although a second one to its path has begun and not ended. */
export async function checkOverlappingBackups(): Promise<string | undefined> {
  const [disk, path] = [new SimulatedFileSystem(), '/backup/file'];
  async function* stall(onStall: () => void): AsyncGenerator<BackupItem> {
    yield record({ t: 'locks', items: ['x'.repeat(2 * mebibyte)] });
    await new Promise(onStall);
  }
  async function* listItems(): AsyncGenerator<BackupItem> {
    await new Promise<void>(
      resume =>
        void writeBackup(
          disk,
          path,
          sampleHeader,
          stall(() => resume()),
        ),
    );
    yield* sampleItems;
  }
  await writeBackup(disk, path, sampleHeader, listItems());
  let count = 0;
  for await (const _ of readBackup(disk, path)) count += 1;
  return count === sampleItems.length ? undefined : `the backup has ${count} items`;
}

/** Returns the first corruption that goes undetected, if any. */
export async function checkBackupCorruption(): Promise<string | undefined> {
  const path = '/backup/file';
  const intact = (await sampleBackup(path)).content(path);
  for (const [description, content] of corruptions(intact)) {
    const violation = await read(new SimulatedFileSystem(new Map([[path, content]])), path);
    if (violation !== undefined) return `${description}: ${violation}`;
  }
  return undefined;
}

async function read(disk: SimulatedFileSystem, path: string): Promise<string | undefined> {
  try {
    for await (const _ of readBackup(disk, path));
    return 'the read succeeded';
  } catch (error) {
    return error instanceof CorruptFileError ? undefined : `unexpected error: ${error}`;
  }
}

function* corruptions(intact: Buffer): Generator<readonly [string, Buffer]> {
  for (let index = 0; index < intact.length; index += 1) {
    yield [`truncated at byte ${index}`, intact.subarray(0, index)];
    const flippedBytes = Buffer.from(intact);
    flippedBytes[index] = (flippedBytes[index] ?? 0) ^ (1 << (index % 8));
    yield [`a bit of byte ${index} flipped`, flippedBytes];
    const zeroedBytes = Buffer.from(intact);
    zeroedBytes.fill(0, index, Math.min(index + 64, intact.length));
    if (!zeroedBytes.equals(intact)) yield [`zeros from byte ${index} on`, zeroedBytes];
  }
  yield ['a second backup appended', Buffer.concat([intact, intact])];
  yield ['one byte appended', Buffer.concat([intact, Buffer.from([0])])];
  yield [
    'the trailer appended again',
    Buffer.concat([intact, splitFrames(intact).at(-1) ?? intact]),
  ];
  const magic = intact.subarray(0, 8);
  const frames = splitFrames(intact);
  for (const [index, frame] of frames.entries()) {
    const joinFrames = (list: readonly Buffer[]): Buffer => Buffer.concat([magic, ...list]);
    yield [`without frame ${index}`, joinFrames(frames.toSpliced(index, 1))];
    yield [`frame ${index} twice`, joinFrames(frames.toSpliced(index, 0, frame))];
    const nextFrame = frames[index + 1];
    if (nextFrame !== undefined)
      yield [
        `frame ${index} swapped with the next`,
        joinFrames(frames.toSpliced(index, 2, nextFrame, frame)),
      ];
  }
}

function splitFrames(intact: Buffer): Buffer[] {
  const frames: Buffer[] = [];
  for (let offset = 8; offset < intact.length;) {
    const end = offset + 8 + intact.readUInt32LE(offset);
    frames.push(intact.subarray(offset, end));
    offset = end;
  }
  return frames;
}
