import { inFile, type Mutant, mutant } from './mutant.ts';

const metadata = 'storage/metadata/metadata.ts';
const log = 'storage/log/write-ahead-log.ts';
const snapshots = 'storage/snapshot/snapshot-file.ts';
const archive = 'storage/archive/journal-archive.ts';
const reading = 'storage/log/read-log-files.ts';

/** Mutants of durability and corruption detection in the storage layer. */
export const storageMutants: readonly Mutant[] = [
  mutant(
    'data directory: the lock admits a server while a reader holds it',
    inFile(
      'storage/fs/directory-lock.ts',
      "acquireLock(directory, 'exclusive')",
      "acquireLock(directory, 'shared')",
    ),
  ),
  mutant(
    'data directory: the PID file of a running 0.3.0 server is ignored',
    inFile('storage/fs/directory-lock.ts', 'return isAlive(lockHolder);', 'return false;'),
  ),
  mutant(
    'data directory: a start deletes foreign temporary files',
    inFile(
      'storage/directory/owned-files.ts',
      'temporaryNames.has(name)',
      "name.endsWith('.part')",
    ),
  ),
  mutant(
    'data directory: quarantine deletes foreign directories',
    inFile(
      'storage/fs/quarantine.ts',
      'quarantineNamePattern.test(name)',
      "name.startsWith('damaged-')",
    ),
  ),
  mutant(
    'data directory: a start ignores an interrupted installation',
    inFile('storage/directory/data-directory.ts', 'await finishInstall(fileSystem, path);', ''),
  ),
  mutant(
    'data directory: moved files are not synced',
    inFile('storage/directory/install-state.ts', 'fileSystem.syncDirectory(to);', ''),
  ),
  mutant(
    'a log reader reuses its cached offset after a truncation',
    inFile(
      'storage/log/segment.ts',
      'entryOffsets[slot] = offset',
      'entryOffsets[slot] ||= offset',
    ),
  ),
  mutant(
    'persisting a configuration erases the vote',
    inFile(metadata, 'this.update({ config });', 'this.update({ config, vote: undefined });'),
  ),
  mutant(
    'persisting a vote erases the configuration',
    inFile(
      metadata,
      'this.update({ term, vote });',
      'this.update({ term, vote, config: undefined });',
    ),
  ),
  mutant(
    'the incarnation does not increase in term 0',
    inFile(
      metadata,
      'incarnation: nextIncarnation(this.incarnation, random) }',
      'incarnation: this.term > 0 ? nextIncarnation(this.incarnation, random) : this.incarnation }',
    ),
  ),
  mutant(
    'a metadata update clears the recovering flag',
    inFile(
      metadata,
      '{ ...this.#db.data, ...patch }',
      '{ ...this.#db.data, isRecovering: false, ...patch }',
    ),
  ),
  mutant(
    'metadata is accepted without verifying its checksum',
    inFile(
      'storage/metadata/metadata-document.ts',
      '!isVersion1 && checksum !== computeChecksum(content)',
      '!isVersion1 && checksum === undefined',
    ),
  ),
  mutant(
    'a log that ends before its durable watermark is accepted',
    inFile(reading, 'lastIndex < durableIndex', 'lastIndex < 0'),
  ),
  mutant(
    'a log that lacks its newest segment is accepted',
    inFile(reading, 'newestFirstIndex > 0 && !', 'newestFirstIndex < 0 && !'),
  ),
  mutant(
    'a known segment without a header is treated as never written',
    inFile(
      'storage/log/scan-segment.ts',
      '!(options.isKnown ?? hasHeader(content))',
      '!hasHeader(content)',
    ),
  ),
  mutant(
    'a misnamed segment is treated as belonging to another server',
    inFile(
      'storage/log/scan-segment.ts',
      '  if (decodeDirectoryId(header) === directoryId) return false;\n',
      '',
    ),
  ),
  mutant(
    'log loss is not recorded in the metadata',
    inFile('storage/log/recover-log.ts', '  watermarkStore.update({ isRecovering: true });\n', ''),
  ),
  mutant(
    'the log watermark is raised before the new segment exists',
    inFile(
      log,
      '    const segment = await createSegment(',
      '    await this.#watermark.afterRollover([...this.#segments, { firstIndex }], () => true);\n    const segment = await createSegment(',
    ),
  ),
  mutant(
    'the log watermark is not lowered before a truncation',
    inFile(log, '    this.#watermark.beforeTruncate(fromIndex, this.#segments);\n', ''),
  ),
  mutant(
    'the log watermark is not lowered before a log reset',
    inFile(log, '    this.#watermark.beforeClear(baseIndex);\n', ''),
  ),
  mutant(
    'the log watermark still requires compacted segments',
    inFile(
      'storage/log/log-watermark.ts',
      'Math.max(watermark.firstIndex, firstIndex)',
      'watermark.firstIndex',
    ),
  ),
  mutant(
    'compaction raises the log watermark during a truncation',
    inFile(
      log,
      '    this.#durableIndex = Math.min(this.#durableIndex, fromIndex - 1);\n' +
        '    await this.#removeFilesFrom(fromIndex);\n',
      '    await this.#removeFilesFrom(fromIndex);\n' +
        '    this.#durableIndex = Math.min(this.#durableIndex, fromIndex - 1);\n',
    ),
  ),
  mutant(
    'a background update of the metadata overwrites a later vote',
    inFile(
      'storage/metadata/metadata.ts',
      'isDeepStrictEqual(document, staged)',
      'staged !== undefined',
    ),
  ),
  mutant(
    'a background update raises the log watermark after a truncation',
    inFile(
      'storage/log/log-watermark.ts',
      'Math.min(durableIndex, getDurableIndex())',
      'durableIndex',
    ),
  ),
  mutant(
    'the log watermark gets a new segment that a truncation has removed',
    inFile(log, '() => removalVersion === this.#removalVersion', '() => true'),
  ),
  mutant(
    'the log watermark keeps a newest segment that a compaction has removed',
    inFile('storage/log/log-watermark.ts', 'withoutCompacted(logFloor)', 'logFloor'),
  ),
  mutant(
    'watermark: the late record of a rollover names a compacted segment',
    inFile('storage/log/log-watermark.ts', 'withoutCompacted({ firstIndex,', '({ firstIndex,'),
  ),
  mutant(
    'watermark: a truncation names a compacted segment',
    inFile('storage/log/log-watermark.ts', 'withoutCompacted(watermark);', 'watermark;'),
  ),
  mutant(
    'watermark: a compacted segment that an earlier build named counts as lost',
    inFile('storage/log/log-watermark.ts', ' && withoutCompacted(this.#store.logFloor)', ''),
  ),
  mutant(
    'reading a closed log reports corruption',
    inFile(log, 'if (this.#isClosed || range.fromIndex <=', 'if (range.fromIndex <='),
  ),
  mutant(
    'unsynced data left by a killed server is treated as durable',
    inFile(reading, '    await newestSegment.file.datasync();\n', ''),
  ),
  mutant(
    'a fetched snapshot is renamed before it is synced',
    inFile(snapshots, '  await syncFile(fileSystem, temporaryPath);\n', ''),
  ),
  mutant(
    'old snapshots are deleted before the rename of the new one is durable',
    inFile(
      snapshots,
      '  await rename(temporaryPath, path);\n  await syncDirectory(directory);\n  for',
      '  await rename(temporaryPath, path);\n  for',
    ),
  ),
  mutant(
    'an archive that lost its files restarts its sequence numbers',
    inFile(
      'storage/archive/archive-manifest.ts',
      'const lastSeq = Math.max(storedManifest?.lastSeq ?? 0, newestFile?.lastSeq ?? 0);',
      'const lastSeq = newestFile?.lastSeq ?? 0;',
    ),
  ),
  mutant(
    'a gap between archive files is ignored',
    inFile('storage/archive/archive-file.ts', ' || file.firstSeq > seq', ''),
  ),
  mutant(
    'an archive file truncated at a frame boundary is accepted',
    inFile(
      'storage/archive/read-frames.ts',
      'if (nextSeq !== lastSeq + 1) throw',
      'if (nextSeq > lastSeq + 1) throw',
    ),
  ),
  mutant(
    'archive files are deleted before the manifest is updated',
    inFile(
      archive,
      '// Update the manifest first, so that a crash during removal does not look like data loss.',
      'await this.#fileSet.removeBefore(Math.min(firstSeq, this.#deletableBefore));',
    ),
  ),
  mutant(
    'an archive gap is filled after a repair has replaced the archive',
    inFile(
      'storage/archive/archive-mender.ts',
      'clipBatches(batches, this.#findMissing(fromSeq))',
      'fromSeq > 1 ? [] : batches',
    ),
  ),
  mutant(
    'an interrupted archive transfer leaks its partial file',
    inFile(archive, '      await this.#writer.abort().catch(() => undefined);\n', ''),
  ),
  mutant(
    'an archive file deleted by retention during a read is reported as corrupt',
    inFile(
      'storage/archive/archive-file-set.ts',
      '      if (!this.#listed.includes(file)) throw error;\n',
      '',
    ),
  ),
  mutant(
    'entries truncated during a scrub are reported as corrupt',
    inFile(log, '|| removalVersion !== this.#removalVersion)\n        continue;', ') continue;'),
  ),
  mutant(
    'the log scrubber checks only the newest segment',
    inFile(
      log,
      'for (const segment of [...this.#segments]) {\n      const { path, firstIndex, endOffset }',
      'for (const segment of this.#segments.slice(-1)) {\n' +
        '      const { path, firstIndex, endOffset }',
    ),
  ),
  mutant(
    'a gap between the archive and the log is not detected',
    inFile(
      'host/journal/journal-reader.ts',
      '(firstLocation !== undefined &&\n      firstLocation.index >= log.firstIndex &&\n      firstLocation.first <= firstSeq)',
      '(firstLocation !== undefined && firstLocation.index >= 0)',
    ),
  ),
  mutant(
    'a filled archive gap covers one log entry too many',
    inFile(
      'host/journal/journal-reader.ts',
      'throughIndex: nextLocation.index - 1 };',
      'throughIndex: nextLocation.index };',
    ),
  ),
  mutant(
    'a corrupt log prefix is compacted before it is archived',
    inFile('host/journal/compactor.ts', 'if (index > coveredIndex) return false;', ''),
  ),
];
