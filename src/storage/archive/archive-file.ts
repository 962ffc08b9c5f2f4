import { type ArchivedBatch, batchOf } from '../../formats/journal-batch.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { DamagedFile, FrameReader } from '../fs/frames.ts';

/* One file of the archive: frames, each with a batch and where it stood in the log. */
export const archiveMagic = Buffer.from('GRAFTJNL');

export type ArchiveFile = {
  readonly path: string;
  /** All entries of the log up to this one are here, or in an older file. */
  readonly throughIndex: number;
  readonly firstSeq: number;
  readonly lastSeq: number;
  /** Stamp of the newest batch, for retention by age. */
  readonly wallMs: number;
  readonly sizeBytes: number;
};

/** All batches of a file. Throws a DamagedFile where it is not what its name says. */
export async function* batchesIn(
  fileSystem: Pick<FileSystem, 'openToRead'>,
  file: ArchiveFile,
): AsyncGenerator<ArchivedBatch> {
  const { path, firstSeq, lastSeq } = file;
  const opened = await fileSystem.openToRead(path);
  try {
    const reader = new FrameReader(opened, path);
    await reader.begin(archiveMagic, 'file of entries');
    let next = firstSeq;
    for (let frame = await reader.next(); frame !== undefined; frame = await reader.next()) {
      const batch = batchOf(frame);
      if (batch.firstSeq !== next) throw new DamagedFile(`${path} holds other objects`);
      yield batch;
      next += batch.count;
    }
    // A cut between two frames is seen by nothing else.
    if (next !== lastSeq + 1) throw new DamagedFile(`${path} is cut off`);
  } finally {
    await opened.close();
  }
}
