import { inFile, type Mutant, mutant, withFocus } from './mutant.ts';

const fileSet = 'storage/archive/archive-file-set.ts';
const mender = 'storage/archive/archive-mender.ts';
const index = 'storage/archive/index/archive-index.ts';
const runStore = 'storage/archive/index/run-store.ts';
const purger = 'host/retention/journal-purger.ts';

/** Each loses, skips or repeats an entry of a damaged or compressed archive file. */
export const archiveMutants: readonly Mutant[] = [
  mutant(
    'archive: a read of a whole file passes over a damaged frame',
    inFile(fileSet, 'if (frame.firstSeq > nextSeq) throw', 'if (false) throw'),
  ),
  mutant(
    'archive: a search passes over the gaps of its run',
    inFile(index, 'if (gap === undefined) return selection;', 'if (true) return selection;'),
  ),
  mutant(
    'archive: a run with gaps is stored',
    inFile(runStore, 'gaps.length > 0 ? undefined', 'false ? undefined'),
  ),
  mutant(
    'archive: a run with gaps is merged',
    inFile(runStore, 'runs.some(run => run?.gaps.length)', 'false'),
    inFile(index, 'root.level > 0 || this.#files.findDamage(file) === undefined', 'true'),
  ),
  mutant(
    'archive: a run with gaps is measured as if it were whole',
    inFile(index, 'if (run.gaps[0] !== undefined) throw', 'if (false) throw'),
  ),
  mutant(
    'archive: a run keeps its gaps after the file has healed',
    inFile(fileSet, 'this.index.reopen(file);', ';'),
  ),
  mutant(
    'archive: a chunk continues after the damaged batch that ended it',
    inFile(index, 'damaged === undefined ? chunk.rest', 'true ? chunk.rest'),
  ),
  mutant(
    'archive: a partial repair deletes the damaged file',
    inFile(mender, 'copy.missing.length === 0', 'true'),
  ),
  mutant(
    'archive: a partial repair deletes a file that has more than its copy',
    inFile(fileSet, 'this.#leftOut.get(original) ?? []', 'missing'),
  ),
  mutant(
    'archive: each partial repair leaves a spare file',
    inFile(fileSet, 'this.#leftOut.set(copy, missing);', ''),
  ),
  mutant(
    'archive: a spare file goes while its entries are missing',
    inFile(fileSet, 'return findGaps(range, this.listReadable()).length === 0;', 'return true;'),
  ),
  mutant(
    'archive: a repair stores entries that are not missing',
    inFile(
      mender,
      'return findGaps(bounds, this.#options.fileSet.listReadable());',
      'return findGaps(bounds, []);',
    ),
  ),
  mutant(
    'archive: a part of a hole keeps the log index of its end',
    inFile(mender, 'Math.min(batch.index, throughIndex)', 'batch.index'),
  ),
  mutant(
    'archive: a hole without a checksum is trusted alone',
    inFile(
      'storage/archive/read-frames.ts',
      'return nextSeq + readCount(bytes, start) === endSeq;',
      'return true;',
    ),
  ),
  mutant(
    'archive: a download takes any error for a gap',
    inFile(
      'host/journal/scan-journal.ts',
      'if (gapEnd === undefined) throw error;',
      'if (gapEnd === undefined) return seq + 1;',
    ),
  ),
  mutant(
    'archive: a download forgets a gap at its end',
    inFile('storage/archive/journal-archive.ts', 'if (mayHaveGaps) await', 'if (false) await'),
  ),
  mutant(
    'archive: a repair puts holes in place of entries that are not declared lost',
    inFile('host/journal/journal-repair.ts', 'listLostParts(getJournalState(state), gap)', '[gap]'),
  ),
  mutant(
    'archive: an erasure passes over a damaged file',
    inFile(purger, '(erases && hasGroups) || ', ''),
  ),
  mutant(
    'archive: a purge of groups that skipped a damaged file counts as done',
    inFile(purger, 'includesGroups && damaged.length === 0', 'includesGroups'),
  ),
  mutant(
    'archive: blocks are written while the level is held',
    inFile(
      'storage/archive/journal-archive.ts',
      'level >= featureLevels.compressedArchive',
      'true',
    ),
  ),
  mutant(
    'archive: the size limit counts compressed bytes',
    inFile('storage/archive/archive-file.ts', 'namedBytes ?? sizeBytes', 'sizeBytes'),
  ),
  withFocus('storage')(
    'archive: the blocks of the thread are stored on trust',
    inFile('storage/archive/compression.ts', '!copy?.equals(content)', '!copy'),
  ),
  mutant(
    'archive: a new file is not compared with what was written',
    inFile('storage/archive/read-frames.ts', 'offset !== end.offset || crc !== end.crc', 'false'),
  ),
  mutant(
    'archive: a block may hold other entries than its header names',
    inFile('storage/archive/block.ts', 'if (batch.firstSeq !== nextSeq) return undefined;', ''),
  ),
  mutant(
    'archive: a salvage keeps a wrong block',
    inFile('storage/archive/read-frames.ts', 'if (await decodeFrame(frame, compression)) ', ''),
  ),
  mutant(
    'archive: a block mixes streams',
    inFile('storage/archive/file-encoder.ts', ' || last.stream !== batch.stream', ''),
  ),
  mutant(
    'archive: a rewrite copies a block that has lost entries',
    inFile(
      'storage/archive/block.ts',
      'return isUnchanged ? origin.compressed : undefined;',
      'return origin?.compressed;',
    ),
  ),
  mutant(
    'archive: a chunk returns the rest of its last block',
    inFile(index, 'isSelected(taken, batch)', 'isSelected(selection, batch)'),
  ),
];
