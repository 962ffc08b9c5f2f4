import { clipHole, skipEntriesBefore } from '../../formats/journal-batch.ts';
import { getJournalState, type JournalSources } from '../../host/journal/journal-reader.ts';
import { type JournalChunk, scanJournal } from '../../host/journal/scan-journal.ts';
import { hideTrimmed } from '../../host/journal/trimmed-entries.ts';
import type { JournalState } from '../../machines/journal/state.ts';
import { type ArchiveFile, listArchiveFiles } from '../../storage/archive/archive-file.ts';
import { salvageArchiveFile } from '../../storage/archive/salvage-file.ts';
import { nodeFileSystem } from '../../storage/fs/file-system.ts';

type Gap = Extract<JournalChunk, { type: 'gap' }>;

/**
 * Yields all batches of a stopped server that are intact, and a gap for each range between them. A
 * server stops reading an archive file at its first damaged frame, but this continues after it.
 */
export async function* salvageJournal(
  directory: string,
  sources: JournalSources,
): AsyncGenerator<JournalChunk> {
  const journal = getJournalState(sources.state);
  const files = listArchiveFiles(nodeFileSystem, directory);
  const lastSeq = Math.max(journal.lastSeq, sources.archive.lastSeq);
  // A scan can report each batch of a damaged file on its own, and a salvage reads the whole file.
  let gap: Gap | undefined;
  for await (const chunk of scanJournal(sources, lastSeq)) {
    if (chunk.type === 'gap') {
      gap = { ...(gap ?? chunk), to: chunk.to };
      continue;
    }
    if (gap !== undefined) yield* salvageGap(gap, files, journal);
    gap = undefined;
    yield chunk;
  }
  if (gap !== undefined) yield* salvageGap(gap, files, journal);
}

async function* salvageGap(
  gap: Gap,
  files: readonly ArchiveFile[],
  journal: JournalState,
): AsyncGenerator<JournalChunk> {
  let rest = gap;
  for (const file of files) {
    if (file.firstSeq > rest.to || file.lastSeq < rest.from) continue;
    const intact = skipEntriesBefore(salvageArchiveFile(nodeFileSystem, file), rest.from);
    for await (const batch of hideTrimmed(journal, intact)) {
      if (batch.firstSeq > rest.to) break;
      if (batch.firstSeq > rest.from) yield { ...rest, to: batch.firstSeq - 1 };
      yield { type: 'batch', batch: clipHole(batch, rest.to) };
      rest = { ...rest, from: batch.firstSeq + batch.count, reason: `${file.path} is damaged` };
    }
  }
  if (rest.from <= rest.to) yield rest;
}
