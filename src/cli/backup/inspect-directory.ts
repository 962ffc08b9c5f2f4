import { statSync } from 'node:fs';
import { join } from 'node:path';
import { StartupError } from '../../common/errors/startup-error.ts';
import { systemTimers } from '../../common/scheduling/system-timers.ts';
import type { LogIndex, Position, Term } from '../../common/types.ts';
import type { Entry } from '../../consensus/state/types.ts';
import { HolesStateSearch } from '../../host/journal/holes-state.ts';
import { getJournal, type JournalSources } from '../../host/journal/journal-reader.ts';
import { indexLegacyJournal } from '../../host/journal/legacy-journal.ts';
import type { MachineDefinition } from '../../machines/contract/definition.ts';
import {
  applyEntry,
  MissingMachineCode,
  UnreadableEntry,
  upgradeIfLegacy,
} from '../../machines/runtime/replicated-state.ts';
import { type LoadedState, loadState } from '../../server/snapshot/load-state.ts';
import { JournalArchive } from '../../storage/archive/journal-archive.ts';
import { isPendingInstall } from '../../storage/directory/install-state.ts';
import { isStateFile } from '../../storage/directory/owned-files.ts';
import { type LogFile, nodeFileSystem } from '../../storage/fs/file-system.ts';
import { readOnly } from '../../storage/fs/read-only.ts';
import { findLogBase } from '../../storage/log/log-base.ts';
import type { LogTail } from '../../storage/log/log-tail.ts';
import { type LogFiles, readLogFiles } from '../../storage/log/read-log-files.ts';
import { parseSegmentName, readDirectoryId } from '../../storage/log/segment.ts';
import { type PayloadPart, slicePayload } from '../../storage/log-store.ts';
import { DurableJsonAdapter } from '../../storage/metadata/metadata.ts';
import type { MetadataDocument } from '../../storage/metadata/metadata-document.ts';

/** The readable contents of a data directory, and the problems found while reading it. */
export type DirectoryInspection = {
  /** The ID of the cluster whose data this is, which a snapshot names if the metadata is lost. */
  readonly clusterId: string | undefined;
  /** Undefined if metadata.json is missing or corrupt. */
  readonly metadata: MetadataDocument | undefined;
  readonly snapshot: Position;
  /** Range of usable log entries, or undefined if there are none. */
  readonly log: { readonly firstIndex: number; readonly lastIndex: number } | undefined;
  /** Position of the last entry applied to the state. */
  readonly position: Position;
  readonly sources: JournalSources;
  /** The last journal entry that the snapshot covers. */
  readonly snapshotLastSeq: number;
  /** Whether the state has the trims that the archive's manifest names for its holes. */
  readonly hasReachedHolesState: boolean;
  /** One message for each missing or corrupt part. */
  readonly problems: readonly string[];
};

const fileSystem = readOnly(nodeFileSystem);

/** Throws a StartupError unless `path` is a directory that contains server data. */
export function assertDataDirectory(path: string): void {
  const stat = statSync(path, { throwIfNoEntry: false });
  if (stat === undefined) throw new StartupError(`directory ${path} does not exist`);
  if (!stat.isDirectory()) {
    throw new StartupError(`${path} is not a directory; pass the data directory of a server`);
  }
  const isServerFile = (name: string): boolean => isStateFile(name) || isPendingInstall(name);
  if (fileSystem.list(path).some(isServerFile)) return;
  throw new StartupError(`${path} contains no server data; pass a data directory such as data/n0`);
}

/**
 * Reads the data directory of a stopped server without modifying it. Loads the entire log, and
 * needs the `machines` that the log calls.
 */
export async function inspectDirectory(
  directory: string,
  machines: readonly MachineDefinition[] = [],
): Promise<DirectoryInspection> {
  if (fileSystem.list(directory).some(isPendingInstall)) {
    throw new StartupError(
      `a restore or recovery of ${directory} was interrupted; start the server, or run ` +
        '"gossip-raft recover" on the directory, to complete it',
    );
  }
  const problems: string[] = [];
  const metadata = readMetadata(directory, problems);
  const loadedState = await loadState(directory, text => problems.push(text));
  const { state } = loadedState;
  state.definitions = machines;
  const logTail = await readLog(directory, metadata, loadedState, problems);
  const entries = logTail?.entries() ?? [];
  const metadataStub = {
    archiveFloor: metadata?.archiveFloor,
    updateInBackground: () => Promise.resolve(),
  };
  const archive = new JournalArchive(fileSystem, directory, metadataStub);
  if (metadata === undefined && (archive.firstSeq ?? 1) > 1) {
    const gapMessage = `journal entries before ${archive.firstSeq} are missing`;
    problems.push(
      `${gapMessage}; without metadata.json it is unknown whether retention dropped them`,
    );
  }
  const log = {
    firstIndex: (logTail?.firstIndex ?? state.appliedIndex + 1) as LogIndex,
    read: (range: Parameters<LogTail['read']>[0]) => Promise.resolve(logTail?.read(range) ?? []),
    readParts: (parts: readonly PayloadPart[]) =>
      Promise.resolve(parts.map(part => slicePayload(logTail?.entryAt(part.index), part))),
  };
  const sources = { state, log, archive, timers: systemTimers };
  await indexLegacyJournal(sources);
  const snapshotLastSeq = getJournal(state).lastSeq;
  const search = new HolesStateSearch(sources);
  const lastPosition = applyLogEntries(loadedState, entries, search, problems);
  if (search.missing !== undefined) {
    problems.push(
      `the journal's files reflect the trims up to log entry ${search.missing.index}, which the ` +
        'log lacks, so streams may lack entries that the state still shows',
    );
  }
  // Callers expect the current state format, even if an older release wrote the directory.
  upgradeIfLegacy(state);
  return {
    metadata,
    clusterId:
      metadata?.config?.clusterId ?? loadedState.clusterId ?? loadedState.previousClusterId,
    snapshot: loadedState.position,
    log: lastPosition && { firstIndex: log.firstIndex, lastIndex: lastPosition.index },
    position: lastPosition ?? loadedState.position,
    sources,
    snapshotLastSeq,
    hasReachedHolesState: search.missing === undefined,
    problems,
  };
}

function readMetadata(directory: string, problems: string[]): MetadataDocument | undefined {
  try {
    const document = new DurableJsonAdapter(join(directory, 'metadata.json'), fileSystem).read();
    if (document !== null) return document;
    problems.push('metadata.json is missing, so the server and cluster are unknown');
  } catch (error) {
    if (!(error instanceof StartupError)) throw error;
    problems.push(error.message);
  }
  return undefined;
}

/** Returns the usable part of the log, or undefined if the snapshot supersedes the log. */
async function readLog(
  directory: string,
  metadata: MetadataDocument | undefined,
  snapshot: LoadedState,
  problems: string[],
): Promise<LogTail | undefined> {
  const directoryId = metadata?.directoryId ?? (await readLogDirectoryId(directory));
  const options = {
    directory,
    directoryId,
    fileSystem,
    tailMaxBytes: Number.POSITIVE_INFINITY,
    snapshot,
  };
  const files = await readAndCloseLogFiles(options, metadata);
  const { tail, runs, segments, corruption } = files;
  if (corruption !== undefined) {
    problems.push(`${corruption.path}: ${corruption.why}; later log entries are ignored`);
  }
  if (metadata?.isRecovering === true) {
    problems.push('the server had lost part of its log and had not finished recovering it');
  }
  if (metadata?.divergence !== undefined) {
    const { index, agreeing } = metadata.divergence;
    problems.push(
      `the state differed from the majority's at index ${index} and was not repaired, so it may ` +
        `hold wrong values; prefer the directory of ${agreeing.join(' or ')}`,
    );
  }
  if (metadata?.isOutdated === true) {
    problems.push('the directory was rolled back to an older copy; later writes are missing');
  }
  const firstIndex = segments[0]?.firstIndex as LogIndex | undefined;
  const lastIndex = tail.lastIndex as LogIndex;
  return findLogBase({ runs, firstIndex, lastIndex }, snapshot).needsReset ? undefined : tail;
}

async function readAndCloseLogFiles(
  options: Parameters<typeof readLogFiles>[0],
  metadata: MetadataDocument | undefined,
): Promise<LogFiles> {
  const openedFiles = new Set<LogFile>();
  try {
    return await readLogFiles(options, metadata?.logFloor, openedFiles);
  } finally {
    for (const file of openedFiles) await file.close();
  }
}

/** Reads the directory ID from a log segment, for use when metadata.json is unreadable. */
async function readLogDirectoryId(directory: string): Promise<string> {
  const name = fileSystem
    .list(directory)
    .find(fileName => parseSegmentName(fileName) !== undefined);
  if (name === undefined) return '';
  const file = await fileSystem.openToRead(join(directory, name));
  return readDirectoryId(file).finally(() => file.close());
}

/** Applies the entries after the snapshot and returns the position of the last usable entry. */
function applyLogEntries(
  { state }: LoadedState,
  entries: readonly Entry[],
  search: HolesStateSearch,
  problems: string[],
): Position | undefined {
  let lastPosition: Position | undefined;
  for (const entry of entries) {
    if (entry.index > state.appliedIndex + 1) {
      const missingRange = `${state.appliedIndex + 1} to ${entry.index - 1}`;
      problems.push(`log entries ${missingRange} are missing; later log entries are ignored`);
      return lastPosition;
    }
    try {
      if (entry.index > state.appliedIndex) applyEntry(state, entry);
    } catch (error) {
      // The data is intact, so continuing without the later entries would lose it needlessly.
      if (error instanceof MissingMachineCode) throw new StartupError(error.message);
      if (!(error instanceof UnreadableEntry)) throw error;
      problems.push(`${error.message}; later log entries are ignored`);
      return lastPosition;
    }
    search.observe();
    lastPosition = { term: entry.term, index: entry.index };
  }
  return lastPosition;
}

/** Returns the highest term recorded in the directory. */
export const getHighestTerm = ({ metadata, position }: DirectoryInspection): Term =>
  Math.max(metadata?.term ?? 0, position.term) as Term;

/** Returns the member IDs of the last membership stored in the directory. */
export const getMemberIds = ({ metadata }: DirectoryInspection): readonly string[] =>
  metadata?.config?.members.map(({ id }) => id) ?? [];
