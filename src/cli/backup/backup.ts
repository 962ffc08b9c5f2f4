import { existsSync, fstatSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { Presets, SingleBar } from 'cli-progress';
import { RequestProblem } from '../../api/core/problem.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { formatBytes } from '../../common/format-bytes.ts';
import { rmSync } from '../../common/platform/held-files.ts';
import { createPartialPath, createPrivateFile } from '../../common/platform/private-files.ts';
import type { SeqRange } from '../../common/seq-range.ts';
import { hourMs } from '../../common/units.ts';
import { type BackupItem, CorruptBackupError, countEntries } from '../../formats/backup-items.ts';
import {
  describeEntries,
  missingEntriesRemedy,
  pushRange,
  toRangeBodies,
} from '../../formats/entry-ranges.ts';
import { restoreStep } from '../../machines/runtime/apply/restore-jump.ts';
import { nodeFileSystem } from '../../storage/fs/file-system.ts';
import { CorruptFileError } from '../../storage/fs/frames.ts';
import {
  type DecodedBackup,
  encodeBackup,
  isPartialPath,
  writeBackup,
} from '../../storage/snapshot/backup-file.ts';
import type { ClientOptions } from '../support/access.ts';
import { isExpectedError } from '../support/fail.ts';
import { print, printNotice } from '../support/print.ts';
import { type BackupSource, withBackupSource } from './backup-source.ts';

export type BackupOptions = ClientOptions & {
  /** The age in milliseconds at which the backup is overdue, or 0 for never. */
  readonly maxAge?: number;
  readonly allowJournalLoss?: boolean;
};

/** A temporary file that has not grown for this long is taken for that of a killed run. */
const abandonedAfterMs = hourMs;

/** `gossip-raft backup FILE`: writes a point-in-time backup to a file, or with `-` to stdout. */
export async function createBackup(file: string, options: BackupOptions): Promise<void> {
  if (file !== '-' && existsSync(file) && statSync(file).isDirectory())
    throw new StartupError(
      `${resolve(file)} already exists as a directory; pass ${file}/ for a continuous backup, or a file name`,
    );
  await saveBackup(file, options, save =>
    withBackupSource(options, save, { allowsGaps: options.allowJournalLoss }),
  );
}

/** `resultFields` are added to the output of `--json`. */
type Save = (source: DecodedBackup | BackupSource, resultFields?: object) => Promise<void>;

/** Writes the backup that `read` supplies, and prints its summary. */
export async function saveBackup(
  file: string,
  options: Pick<BackupOptions, 'json' | 'maxAge'>,
  read: (save: Save) => Promise<void>,
): Promise<void> {
  const isPiped = file === '-';
  const path = isPiped ? file : resolve(file);
  const name = isPiped ? 'standard output' : path;
  if (isPiped && process.stdout.isTTY) {
    throw new StartupError('standard output is a terminal; redirect it, or pass a file name');
  }
  if (!isPiped && existsSync(path))
    throw new StartupError(`${path} already exists; choose another file name`);
  if (!isPiped) removeAbandonedParts(path);
  const partialPath = isPiped ? undefined : createPartialPath(path);
  const stopCleaningUp = cleanUpOnSignal(partialPath);
  const save: Save = async (source, resultFields) => {
    const { header } = source;
    let entries = 0;
    const missing: SeqRange[] = [];
    const items = withProgress(source, item => {
      entries += countEntries(item);
      if (item.type === 'gap') pushRange(missing, item);
    });
    if (!isPiped) createPrivateFile(path, '', partialPath);
    const sizeBytes = await (isPiped
      ? encodeBackup({ write: writeToStdout }, header, items)
      : writeBackup(nodeFileSystem, path, header, items, partialPath));
    stopCleaningUp();
    if ('record' in source) await recordCompletion(source, options.maxAge);
    const { position, keys } = header;
    const report = isPiped ? printNotice : print;
    report(
      options.json === true
        ? JSON.stringify({
            file: path,
            keys,
            entries,
            index: position.index,
            size_bytes: sizeBytes,
            ...(missing.length > 0 && { missing_entries: toRangeBodies(missing) }),
            ...resultFields,
          })
        : `${name}: ${keys} keys and ${entries} entries, as of log entry ${position.index}, ${formatBytes(sizeBytes)}`,
    );
    if (missing.length > 0)
      printNotice(
        `warning: the backup lacks ${describeEntries(missing)}, which a restore leaves missing; ${missingEntriesRemedy}`,
      );
  };
  await read(save).catch(error => {
    throw asStartupError(error, path);
  });
}

function removeAbandonedParts(path: string): void {
  const directory = dirname(path);
  try {
    for (const file of readdirSync(directory).map(name => join(directory, name)))
      if (isPartialPath(file, path) && statSync(file).mtimeMs < Date.now() - abandonedAfterMs)
        rmSync(file);
  } catch {
    // A backup needs no permission to list its folder, and reports any other problem when it writes.
  }
}

async function writeToStdout(bytes: Uint8Array): Promise<void> {
  const { stdout } = process;
  try {
    // On a file, `stdout.write` ignores a partial write, which a full disk causes.
    if (fstatSync(stdout.fd).isFile()) return writeFileSync(stdout.fd, bytes);
    await new Promise<void>((resolve, reject) => {
      stdout.write(bytes, error => (error ? reject(error) : resolve()));
    });
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    throw new StartupError(`standard output cannot be written (${code}); no backup was made`, {
      cause,
    });
  }
}

/** Resets the cluster's backup age. A failure is only reported, because the file is complete. */
export async function recordCompletion(
  source: Pick<BackupSource, 'record'>,
  maxAgeMs: number | undefined,
): Promise<void> {
  try {
    await source.record(maxAgeMs);
  } catch (error) {
    if (!isExpectedError(error)) throw error;
    printNotice(
      `the backup is complete, but the cluster may not have recorded it: ${error.message}`,
    );
  }
}

/** Deletes the partial backup file and exits on a signal, until the returned function is called. */
function cleanUpOnSignal(partialPath: string | undefined): () => void {
  const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
  const cleanUp = (): void => {
    if (partialPath !== undefined) rmSync(partialPath, { force: true });
    process.stderr.write('stopped; no backup was made\n');
    process.exit(1);
  };
  for (const signal of signals) process.once(signal, cleanUp);
  return () => {
    for (const signal of signals) process.off(signal, cleanUp);
  };
}

/** Shows a progress bar on stderr, if that is a terminal. */
async function* withProgress(
  { header, items }: DecodedBackup,
  onItem: (item: BackupItem) => void,
): AsyncGenerator<BackupItem> {
  const total = header.keys + header.lastSeq - header.firstSeq + 1;
  // The header does not tell how many numbers a restore has skipped.
  const isTotalKnown = total < restoreStep;
  const format = isTotalKnown
    ? '{bar} {value}/{total} keys and entries, {eta_formatted} left'
    : '{value} keys and entries';
  const progressBar = new SingleBar({ format }, Presets.shades_classic);
  progressBar.start(total, 0);
  try {
    for await (const item of items) {
      onItem(item);
      if (item.type === 'record') progressBar.increment(item.keys);
      else if (item.type === 'batch')
        progressBar.increment(isTotalKnown ? item.batch.count : countEntries(item));
      else if (isTotalKnown) progressBar.increment(item.lastSeq - item.firstSeq + 1);
      yield item;
    }
  } finally {
    progressBar.stop();
  }
}

function asStartupError(error: unknown, path: string): unknown {
  if (error instanceof ClusterError || error instanceof RequestProblem) return error;
  if (error instanceof CorruptFileError) return new StartupError(error.message);
  if (error instanceof CorruptBackupError) {
    return new StartupError(`the backup is incomplete: ${error.message}; no backup was made`);
  }
  const { code } = error as NodeJS.ErrnoException;
  if (typeof code !== 'string') return error;
  const advice = code === 'ENOENT' ? 'create its folder first' : 'choose another path';
  return new StartupError(`${path} cannot be written (${code}); ${advice}`);
}
