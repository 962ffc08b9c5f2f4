import assert from 'node:assert/strict';
import type { SimulatedFileSystem } from '../../../src/simulation/cluster/file-system.ts';
import { findFileFrom } from '../../../src/storage/archive/archive-file.ts';
import type { JournalArchive } from '../../../src/storage/archive/journal-archive.ts';
import { listFrames } from '../../fixtures/archive-files.ts';

type Stored = { readonly disk: SimulatedFileSystem; readonly archive: JournalArchive };

/** Flips a bit at the end of the frame that holds an entry. */
export function flipEntry({ disk, archive }: Stored, seq: number): void {
  const { path } = findFileFrom(archive.files, seq) ?? assert.fail();
  const content = disk.content(path);
  const { end } = listFrames(content).findLast(({ firstSeq }) => firstSeq <= seq) ?? assert.fail();
  content.writeUInt8(content.readUInt8(end - 3) ^ 1, end - 3);
  disk.overwrite(path, content);
}

export const listMissing = (archive: JournalArchive): string =>
  archive
    .findMissing()
    .map(({ firstSeq, lastSeq }) => `${firstSeq}-${lastSeq}`)
    .join(' ');
