import type { LogIndex } from '../../src/consensus/state/types.ts';
import type { FileSystem } from '../../src/storage/fs/file-system.ts';
import type { LogDamage } from '../../src/storage/log/check-log.ts';
import type { WriteAheadLog } from '../../src/storage/log/write-ahead-log.ts';
import { filledDisk } from './bit-flips.ts';
import { entry, openLog } from './crash-points.ts';
import type { SimulatedDisk } from './simulated-disk.ts';

const flipStep = 7;

async function damageIn(
  log: WriteAheadLog,
  fileSystem: Pick<FileSystem, 'openToRead'>,
): Promise<LogDamage[]> {
  const found: LogDamage[] = [];
  for await (const damage of log.findDamage(fileSystem)) found.push(damage);
  return found;
}

/** Checks corruption detection on an open log. Returns the first violation, if any. */
export async function checkRunningLog(): Promise<string | undefined> {
  const disk = await filledDisk(30);
  const { log } = await openLog(disk);
  const sound = await damageIn(log, disk);
  if (sound.length > 0) return `an intact segment was reported corrupt: ${sound[0]?.why}`;
  if (log.files.length < 3) return 'the test needs at least three segments';
  for (const { path, endOffset } of log.files) {
    const text = await judgeFile(disk, log, path, endOffset);
    if (text !== undefined) return `${path}: ${text}`;
  }
  return (await judgeCut(disk, log)) ?? (await judgeReadBehindCut()) ?? judgeClosed();
}

async function judgeFile(
  disk: SimulatedDisk,
  log: WriteAheadLog,
  path: string,
  endOffset: number,
): Promise<string | undefined> {
  const content = disk.content(path);
  for (let place = 0; place < endOffset; place += flipStep) {
    const broken = Buffer.from(content);
    broken[place] = (content[place] ?? 0) ^ 4;
    disk.overwrite(path, broken);
    const found = await damageIn(log, disk);
    // Record padding is not checksummed, so flips in zero bytes may go undetected.
    const isMissed = found.length === 0 && content[place] !== 0;
    if (isMissed) return `a bit flip at byte ${place} was not detected`;
    if (found.some(one => one.path !== path))
      return `the wrong file was reported: ${found[0]?.path}`;
  }
  disk.overwrite(path, Buffer.concat([content, Buffer.from('torn')]));
  const behind = await damageIn(log, disk);
  disk.overwrite(path, content);
  return behind.length > 0 ? 'bytes after the durable end were reported as corruption' : undefined;
}

/** A truncation during the scan must not be reported as corruption. */
async function judgeCut(disk: SimulatedDisk, log: WriteAheadLog): Promise<string | undefined> {
  let isCut = false;
  const cutting: Pick<FileSystem, 'openToRead'> = {
    openToRead: async path => {
      const isNewest = path === log.files.at(-1)?.path;
      if (isNewest && !isCut) {
        isCut = true;
        log.truncate(log.lastIndex as LogIndex, 1);
        for (let turn = 0; turn < 50; turn += 1) await new Promise(done => setImmediate(done));
      }
      return disk.openToRead(path);
    },
  };
  const found = await damageIn(log, cutting);
  await log.close();
  return found.length > 0 ? `a truncation was reported as corruption: ${found[0]?.why}` : undefined;
}

/** A truncation must invalidate the cached offset at which the previous read ended. */
async function judgeReadBehindCut(): Promise<string | undefined> {
  const disk = await filledDisk(30);
  const failures: string[] = [];
  let durable = (): void => undefined;
  const { log } = await openLog(disk, {
    persisted: (generation, index) => {
      if (generation === 1 && index === log.lastIndex) durable();
    },
    failed: error => failures.push(error.message),
  });
  const read = (from: number, through: number) =>
    log.read({ fromIndex: from as LogIndex, throughIndex: through as LogIndex, maxBytes: 1000 });
  await read(2, 5);
  log.truncate(4 as LogIndex, 1);
  const isDurable = new Promise<void>(resolve => {
    durable = resolve;
  });
  const larger = Array.from({ length: 20 }, (_, place) => entry(4 + place, 2, 100));
  log.append(larger, 1);
  await isDurable;
  const [found] = await read(6, 6);
  await log.close();
  if (failures.length > 0) return `the log failed after a truncation: ${failures}`;
  return found?.term === 2 ? undefined : 'a read after a truncation returned the wrong entry';
}

/** A read after close must return nothing, without reporting a failure. */
async function judgeClosed(): Promise<string | undefined> {
  const disk = await filledDisk(30);
  const failures: string[] = [];
  const { log } = await openLog(disk, {
    persisted: () => undefined,
    failed: error => failures.push(error.message),
  });
  const range = { fromIndex: 1 as LogIndex, throughIndex: 5 as LogIndex, maxBytes: 1000 };
  const before = await log.read(range);
  await log.close();
  const after = await log.read(range);
  if (before.length === 0 || after.length > 0)
    return `read ${before.length} before close, ${after.length} after`;
  if (disk.openCount > 0) return `${disk.openCount} files stay open`;
  return failures.length > 0 ? `the log failed after close: ${failures}` : undefined;
}
