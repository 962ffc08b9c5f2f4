import { existsSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';
import { Presets, SingleBar } from 'cli-progress';
import { openBackup } from '../../client/cluster/backup-stream.ts';
import { ServerCalls } from '../../client/connection/server-calls.ts';
import { ServerDirectory } from '../../client/connection/server-directory.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { mebibyte } from '../../common/types.ts';
import { type BackupItem, CorruptBackupError } from '../../formats/backup-items.ts';
import { nodeFileSystem } from '../../storage/fs/file-system.ts';
import { partialBackupPath, writeBackup } from '../../storage/snapshot/backup-file.ts';
import type { ClientOptions } from '../support/access.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import { printNotice, printResult } from '../support/print.ts';
import { openClient } from '../support/with-client.ts';

type BackupOptions = ClientOptions & {
  /** The age in milliseconds at which the backup is overdue, or 0 for never. */
  readonly maxAge?: number;
};

/** `gossip-raft backup FILE`: writes a point-in-time backup of the cluster to one file. */
export async function createBackup(file: string, options: BackupOptions): Promise<void> {
  const path = resolve(file);
  if (existsSync(path)) throw new StartupError(`${path} already exists; choose another file name`);
  const { client } = await openClient(options);
  const { clusterName, servers, security } = client.options;
  client.close();
  const serverDirectory = new ServerDirectory(clusterName, servers, security);
  const progressBar = new SingleBar(
    { format: '{bar} {value}/{total} keys and entries, {eta_formatted} left' },
    Presets.shades_classic,
  );
  const stopCleaningUp = cleanUpOnSignal(path);
  try {
    const calls = new ServerCalls(serverDirectory);
    const stream = await openBackup(calls, serverDirectory, commandTimeoutMs);
    const { position, keys, firstSeq, lastSeq } = stream.header;
    progressBar.start(keys + lastSeq - firstSeq + 1, 0);
    const madeAt = new Date().toISOString();
    const header = { clusterName, ...stream.header, madeAt };
    const parts = withProgress(stream.parts, count => progressBar.increment(count));
    const sizeBytes = await writeBackup(nodeFileSystem, path, header, parts);
    progressBar.stop();
    stopCleaningUp();
    if (stream.canRecord) await recordCompletion(calls, options.maxAge);
    else if (options.maxAge !== undefined)
      printNotice(
        '--max-age has no effect below feature level 9; upgrade all servers, and lift any hold on the level',
      );
    const formattedSize = `${(sizeBytes / mebibyte).toFixed(1)} MiB`;
    const entries = Math.max(0, lastSeq - firstSeq + 1);
    printResult(
      options,
      { file: path, keys, entries, index: position.index, size_bytes: sizeBytes },
      `${path}: ${keys} keys and ${entries} entries, as of log entry ${position.index}, ${formattedSize}`,
    );
  } catch (error) {
    progressBar.stop();
    throw asStartupError(error, path);
  } finally {
    serverDirectory.close();
  }
}

/** Resets the cluster's backup age. A failure is only reported, because the file is complete. */
async function recordCompletion(calls: ServerCalls, maxAgeMs: number | undefined): Promise<void> {
  try {
    await calls.callLeader(commandTimeoutMs, (leader, attemptMs) =>
      leader.recordBackup(maxAgeMs, attemptMs),
    );
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    printNotice(
      `the backup is complete, but the cluster may not have recorded it: ${error.message}`,
    );
  }
}

/** Deletes the partial backup file and exits on a signal, until the returned function is called. */
function cleanUpOnSignal(path: string): () => void {
  const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
  const cleanUp = (): void => {
    rmSync(partialBackupPath(path), { force: true });
    process.stderr.write('stopped; no backup was made\n');
    process.exit(1);
  };
  for (const signal of signals) process.once(signal, cleanUp);
  return () => {
    for (const signal of signals) process.off(signal, cleanUp);
  };
}

async function* withProgress(
  parts: AsyncIterable<BackupItem>,
  onProgress: (count: number) => void,
): AsyncGenerator<BackupItem> {
  for await (const part of parts) {
    onProgress(part.type === 'record' ? part.keys : part.batch.count);
    yield part;
  }
}

function asStartupError(error: unknown, path: string): unknown {
  if (error instanceof ClusterError) return new StartupError(error.message);
  if (error instanceof CorruptBackupError) {
    return new StartupError(`the backup is incomplete: ${error.message}; no backup was made`);
  }
  const { code } = error as NodeJS.ErrnoException;
  if (typeof code !== 'string') return error;
  return new StartupError(`${path} cannot be written (${code}); choose another path`);
}
