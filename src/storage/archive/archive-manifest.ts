import type { SeqRange } from '../../common/seq-range.ts';
import type { GetPatch } from '../metadata/metadata.ts';
import type { ArchiveManifest } from '../metadata/metadata-document.ts';

/** Persists the range that the archive should contain. Implemented by `Metadata`. */
export type ArchiveManifestStore = {
  readonly archiveFloor: ArchiveManifest | undefined;
  updateInBackground(getPatch: GetPatch): Promise<void>;
};

/** Creates an in-memory store, for a write-once archive or one that needs no loss detection. */
export function createMemoryManifestStore(): ArchiveManifestStore {
  let archiveFloor: ArchiveManifest | undefined;
  return {
    get archiveFloor() {
      return archiveFloor;
    },
    updateInBackground: getPatch => {
      ({ archiveFloor } = getPatch());
      return Promise.resolve();
    },
  };
}

/**
 * Computes the range of journal entries that the archive should contain, from the stored manifest
 * and the files on disk. `files` must be in sequence order.
 */
export function computeManifest(
  files: readonly (SeqRange & { readonly throughIndex: number })[],
  storedManifest: ArchiveManifest | undefined,
): ArchiveManifest {
  const newestFile = files.at(-1);
  const lastSeq = Math.max(storedManifest?.lastSeq ?? 0, newestFile?.lastSeq ?? 0);
  const throughIndex = Math.max(storedManifest?.throughIndex ?? 0, newestFile?.throughIndex ?? 0);
  // Files beyond the manifest count too, because it can be older than they are.
  const firstSeq = storedManifest?.firstSeq ?? files[0]?.firstSeq ?? 1;
  return { ...storedManifest, firstSeq, lastSeq, throughIndex };
}
