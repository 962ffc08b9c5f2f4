import { basename, join, resolve } from 'node:path';
import { Presets, SingleBar } from 'cli-progress';
import { MalformedBytes } from '../../common/codec/byte-reader.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { supportedFeatureLevel } from '../../common/feature-levels.ts';
import type { SeqRange } from '../../common/seq-range.ts';
import { quoteForShell } from '../../common/shell-quote.ts';
import { type LoadedConfiguration, loadConfiguration } from '../../config/load-configuration.ts';
import { findServer } from '../../config/stateful-set-settings.ts';
import { BackupCounter, countEntries } from '../../formats/backup-items.ts';
import {
  describeEntries,
  missingEntriesRemedy,
  pushRange,
  toRangeBodies,
} from '../../formats/entry-ranges.ts';
import type { ArchivedBatch } from '../../formats/journal-batch.ts';
import { recordOldStart } from '../../host/journal/later-trims.ts';
import { StateBuilder } from '../../machines/runtime/encoding/snapshot-records.ts';
import { collectMachineMetrics, findMetric } from '../../machines/runtime/metrics.ts';
import { requireSupportedLevel } from '../../server/snapshot/load-state.ts';
import { CorruptFileError } from '../../storage/fs/frames.ts';
import { decodeBackup } from '../../storage/snapshot/backup-file.ts';
import { printResult } from '../support/print.ts';
import { type BackupInput, openBackupInput } from './backup-input.ts';
import {
  assertNoServerState,
  type DirectoryContent,
  restoreDirectory,
} from './create-data-directory.ts';
import { describeRestored } from './describe-restored.ts';
import type { PointHeader } from './later-revocations.ts';
import {
  checkRestoredSecurity,
  describeRestoredAccess,
  printWarnings,
  saveLaterRevocations,
} from './restored-access.ts';

export type RestoreOptions = {
  readonly config: string;
  readonly json?: boolean;
  readonly dataDir?: string;
  /** Names of the servers to restore. Defaults to all configured servers. */
  readonly server?: readonly string[];
};

/**
 * `gossip-raft restore FILE`: creates the data directories of a new cluster from a backup. The
 * directories must not hold a server's state; other files in them are left alone.
 */
export async function restoreBackup(
  file: string,
  options: RestoreOptions,
  openInput = openBackupInput,
): Promise<void> {
  const configuration = loadConfiguration(resolve(options.config));
  const dataRoot =
    options.dataDir === undefined ? configuration.dataRoot : resolve(options.dataDir);
  const names = selectServers(configuration, options.server ?? []);
  const directories = names.map(name => join(dataRoot, name));
  directories.forEach(assertNoServerState);
  const input = await openInput(file, directories[0] ?? dataRoot);
  const progressBar = new SingleBar(
    { format: '{bar} {percentage}% of {name}, {eta_formatted} left' },
    Presets.shades_classic,
  );
  // The backup is read once per server, plus once up front so that a corrupt file creates nothing.
  const backupSizeBytes = await input.file.sizeBytes();
  progressBar.start(backupSizeBytes * (1 + names.length), 0, { name: basename(input.name) });
  try {
    const { header, content, journalEntryCount, missing } = await loadBackup(input);
    const { states } = content.state;
    const warnings = [
      ...describeMissing(missing),
      ...checkRestoredSecurity(states, configuration),
      ...describeRestoredAccess(content.state, header, configuration, directories[0] ?? dataRoot),
    ];
    progressBar.increment(backupSizeBytes);
    for (const [index, directory] of directories.entries()) {
      const owner = { clusterName: configuration.clusterName, nodeId: names[index] ?? '' };
      // An interruption must not leave a directory that can start without them.
      if (header.laterRevocations) saveLaterRevocations(header.laterRevocations, directory);
      await restoreDirectory(directory, owner, content);
      progressBar.increment(backupSizeBytes);
    }
    progressBar.stop();
    // The header's count includes the internal keys of locks.
    const keyCount = findMetric(collectMachineMetrics(content.state), 'keys', 'keys');
    const contentSummary = `${keyCount} keys and ${journalEntryCount} entries, backed up at ${header.madeAt}, as of log entry ${header.position.index}`;
    const startAdvice =
      dataRoot === configuration.dataRoot
        ? ''
        : `\nto use this data, always start the servers with --data-dir ${quoteForShell(dataRoot)}, or set "dataDirectory"; otherwise they use ${configuration.dataRoot}`;
    printResult(
      options,
      {
        file: input.path,
        servers: names,
        data_directory: dataRoot,
        last_seq: header.lastSeq,
        index: header.position.index,
        ...(missing.length > 0 && { missing_entries: toRangeBodies(missing) }),
        ...input.resultFields,
      },
      `restored ${names.join(', ')} in ${dataRoot}: ${contentSummary}\n${describeRestored(content.state)}${startAdvice}`,
    );
    printWarnings(warnings);
  } finally {
    progressBar.stop();
    await input.file.close();
  }
}

const describeMissing = (ranges: readonly SeqRange[]): string[] =>
  ranges.length === 0
    ? []
    : [
        `the backup lacks ${describeEntries(ranges)}, so reads of them fail in the new cluster; ${missingEntriesRemedy}`,
      ];

function selectServers(
  configuration: LoadedConfiguration,
  requestedNames: readonly string[],
): string[] {
  const { nodes, path, statefulSet } = configuration;
  if (statefulSet !== undefined && requestedNames.length === 0)
    throw new StartupError(`each pod has its own volume; pass --server ${statefulSet.name}-NUMBER`);
  const configuredNames = Object.keys(nodes);
  const unknownName = requestedNames.find(name => findServer(configuration, name) === undefined);
  if (unknownName !== undefined) {
    throw new StartupError(
      `there is no server "${unknownName}" in ${path}; it lists ${configuredNames.join()}`,
    );
  }
  return requestedNames.length === 0 ? configuredNames : [...requestedNames];
}

type LoadedBackup = {
  readonly header: PointHeader;
  readonly content: DirectoryContent;
  readonly journalEntryCount: number;
  readonly missing: readonly SeqRange[];
};

/** Verifies the entire backup file and loads its state. */
async function loadBackup(input: BackupInput): Promise<LoadedBackup> {
  const { file, name: path } = input;
  const stateBuilder = new StateBuilder();
  try {
    const { header, items } = await decodeBackup(file, path);
    let journalEntryCount = 0;
    const missing: SeqRange[] = [];
    const itemCounter = new BackupCounter();
    for await (const part of items) {
      itemCounter.add(part);
      journalEntryCount += countEntries(part);
      if (part.type === 'record') stateBuilder.add(part.bytes);
      if (part.type === 'gap') pushRange(missing, part);
    }
    const { position } = header;
    const checksum = itemCounter.totals.checksum.toString(16);
    // Releases can restore one backup to different states, which must not form a cluster together.
    const origin = `${header.clusterId ?? header.clusterName}-${position.index}-${checksum}-${supportedFeatureLevel}`;
    requireSupportedLevel(path, stateBuilder.level);
    const state = stateBuilder.finish();
    if (state.appliedIndex !== position.index) {
      throw new StartupError(`the state in ${path} does not match its header; nothing was changed`);
    }
    recordOldStart(state, header.firstSeq);
    return {
      header,
      journalEntryCount,
      missing,
      content: {
        position,
        state,
        origin,
        previousClusterId: header.clusterId,
        batches: () => readBatches(input),
        mayHaveGaps: missing.length > 0,
      },
    };
  } catch (error) {
    if (error instanceof MalformedBytes) {
      requireSupportedLevel(path, stateBuilder.level);
      const reason = `${path} is corrupt or was written by a newer version (${error.message})`;
      throw new StartupError(`${reason}; nothing was changed`);
    }
    if (!(error instanceof CorruptFileError)) throw error;
    throw new StartupError(`${error.message}; nothing was changed`);
  }
}

async function* readBatches({ file, name }: BackupInput): AsyncGenerator<ArchivedBatch> {
  for await (const part of (await decodeBackup(file, name)).items) {
    if (part.type === 'batch') yield part.batch;
  }
}
