import type { Entry } from '../../consensus/state/types.ts';
import { isArchiveName, isIndexName } from '../../storage/archive/archive-file.ts';
import type { JournalArchive } from '../../storage/archive/journal-archive.ts';
import type { Random } from '../core/random.ts';
import { createFaultyCompression } from './compression.ts';
import type { SimulatedDisk } from './disk.ts';
import type { SimulatedDiskSpace } from './disk-space.ts';
import { type Environment, neverSettles, type ProcessLifetime } from './environment.ts';
import { type FileHooks, offlineHooks } from './file-hooks.ts';

type ArchiveOwner = {
  readonly id: string;
  readonly disk: SimulatedDisk;
  readonly env: Environment;
  readonly random: Random;
  readonly diskSpace: SimulatedDiskSpace | undefined;
  /** Includes the entries that are not synced yet, because they take space already. */
  readonly getLog: () => readonly Entry[];
  /** Called when a file is about to grow on a disk of limited size. */
  readonly onGrowing: () => void;
};

/** The share of file operations that take time, so that crashes and other work fall between them. */
const slowShare = 0.2;

const getName = (path: string): string => path.slice(path.lastIndexOf('/') + 1);

/** Opens the shipped archive on a simulated disk, for the lifetime of one process. */
export function openArchive(lifetime: ProcessLifetime, owner: ArchiveOwner): JournalArchive {
  const { id, disk, env, random, diskSpace } = owner;
  const countFreeBytes = (): number => diskSpace?.countFreeBytes(disk, owner.getLog()) ?? Infinity;
  const getKeptBytes = (): number => diskSpace?.countKeptBytes(disk, owner.getLog()) ?? 0;
  const measuredSpareBytes = new Map<string, number>();
  const hooks: FileHooks = {
    async run(operation) {
      if (lifetime.hasExited) return neverSettles;
      env.flushPromises();
      if (random.chance(slowShare)) await lifetime.resolveAfter(random.delay(20), () => undefined);
      return operation();
    },
    getSpace(path) {
      if (diskSpace === undefined) return offlineHooks.getSpace(path);
      const freeBytes = countFreeBytes();
      measuredSpareBytes.set(path, freeBytes - getKeptBytes());
      return { freeBytes, totalBytes: diskSpace.capacityBytes };
    },
    beforeWrite(path, bytes) {
      if (diskSpace === undefined) return;
      const freeBytes = countFreeBytes();
      // Other files can grow between the index's own measurement and its write.
      const spareBytes = measuredSpareBytes.get(path) ?? freeBytes - getKeptBytes();
      if (isIndexName(getName(path)) && spareBytes < bytes)
        env.fail(`the index of ${id} takes the space that its disk must keep`);
      // The other half of the reserve file is for the log.
      if (bytes <= freeBytes + diskSpace.reserveFileBytes / 2) return owner.onGrowing();
      env.coverage.increment('archive out of space');
      throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
    },
    beforeRemove(path, replacement) {
      // The repair of a diverged server replaces its archive, which it cannot trust.
      if (!isArchiveName(getName(path)) || disk.divergence !== undefined) return;
      env.coverage.increment('archive file deleted');
      const violation = env.checker.journal?.findLoss(disk.archive, path, replacement);
      if (violation !== undefined) env.fail(`${id} ${violation}`);
    },
  };
  const archive = disk.archive.open(hooks, {
    ...env.options.archive,
    getKeptBytes,
    compression: createFaultyCompression(random, env.coverage),
    timers: {
      now: env.now,
      after(delayMs, run) {
        let isActive = true;
        void lifetime.resolveAfter(delayMs, () => isActive && run());
        return () => {
          isActive = false;
        };
      },
      yieldToEventLoop: () => hooks.run(() => undefined),
    },
  });
  return archive;
}

/** Does what a server does with its archive after the checks of a start. */
export async function startArchive(archive: JournalArchive): Promise<void> {
  await archive.drop();
  void archive.indexAhead();
  // Like the scrubber, read each file. The archive records those that are damaged.
  for (const file of archive.files) await archive.verifyFile(file);
}
