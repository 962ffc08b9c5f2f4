import { closeSync, existsSync, openSync, readSync } from 'node:fs';
import {
  type ArchiveFile,
  listArchiveFiles,
  toIndexPath,
} from '../../../src/storage/archive/archive-file.ts';
import { indexMagic } from '../../../src/storage/archive/index/format.ts';
import { nodeFileSystem } from '../../../src/storage/fs/file-system.ts';

/** Lists the archive files of a stopped server that lack an index of the current format. */
export const listUnindexedFiles = (dataDirectory: string): ArchiveFile[] =>
  listArchiveFiles(nodeFileSystem, dataDirectory).filter(needsIndex);

/** Whether the file still exists, and lacks an index of the current format. */
export const needsIndex = ({ path }: ArchiveFile): boolean =>
  !readMagic(toIndexPath(path))?.equals(indexMagic) && existsSync(path);

/** Returns undefined for a missing file. A server deletes the old index before it writes the new one. */
function readMagic(path: string): Buffer | undefined {
  try {
    const [descriptor, magic] = [openSync(path, 'r'), Buffer.alloc(indexMagic.length)];
    readSync(descriptor, magic);
    closeSync(descriptor);
    return magic;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}
