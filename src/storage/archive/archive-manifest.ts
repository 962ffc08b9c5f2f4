import type { ArchiveManifest, MetadataDocument } from '../metadata/metadata-document.ts';

/** An inclusive range of journal sequence numbers. */
export type SeqRange = { readonly firstSeq: number; readonly lastSeq: number };

/** Persists the range that the archive should contain. Implemented by `Metadata`. */
export type ArchiveManifestStore = {
  readonly archiveFloor: ArchiveManifest | undefined;
  update(patch: Partial<Pick<MetadataDocument, 'archiveFloor'>>): void;
};

/** Creates an in-memory store, for a write-once archive or one that needs no loss detection. */
export function createMemoryManifestStore(): ArchiveManifestStore {
  let archiveFloor: ArchiveManifest | undefined;
  return {
    get archiveFloor() {
      return archiveFloor;
    },
    update: patch => {
      archiveFloor = patch.archiveFloor;
    },
  };
}

/** Combines the stored manifest with the sorted files on disk into the archive's expected range. */
export function computeManifest(
  files: readonly (SeqRange & { readonly throughIndex: number })[],
  stored: ArchiveManifest | undefined,
): ArchiveManifest {
  const newest = files.at(-1);
  const lastSeq = Math.max(stored?.lastSeq ?? 0, newest?.lastSeq ?? 0);
  const throughIndex = Math.max(stored?.throughIndex ?? 0, newest?.throughIndex ?? 0);
  // At most one file is newer than the manifest. If a gap precedes that file, the server it came
  // from had already dropped the entries in between, so they do not count as lost.
  const followsGap =
    newest !== undefined && stored !== undefined && newest.firstSeq > stored.lastSeq + 1;
  const firstSeq = followsGap ? newest.firstSeq : (stored?.firstSeq ?? files[0]?.firstSeq ?? 1);
  return { firstSeq, lastSeq, throughIndex };
}

/** Returns the parts of `bounds` that the ascending `ranges` do not cover. */
export function findGaps(bounds: SeqRange, ranges: readonly SeqRange[]): SeqRange[] {
  const gaps: SeqRange[] = [];
  let next = bounds.firstSeq;
  for (const { firstSeq, lastSeq } of ranges) {
    if (firstSeq > next) gaps.push({ firstSeq: next, lastSeq: firstSeq - 1 });
    next = Math.max(next, lastSeq + 1);
  }
  if (next <= bounds.lastSeq) gaps.push({ firstSeq: next, lastSeq: bounds.lastSeq });
  return gaps;
}
