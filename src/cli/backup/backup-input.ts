import { randomUUID } from 'node:crypto';
import { createReadStream, existsSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { SingleBar } from 'cli-progress';
import { StartupError } from '../../common/errors/startup-error.ts';
import { mebibyte } from '../../common/types.ts';
import { type LogFile, nodeFileSystem } from '../../storage/fs/file-system.ts';

/** A backup that can be read several times. The caller closes `file`. */
export type BackupInput = {
  /** The absolute path, or `-`. */
  readonly path: string;
  /** The subject of error messages. */
  readonly name: string;
  readonly file: LogFile;
  /** Added to the output of `--json`. */
  readonly resultFields?: object;
};

/**
 * Opens a backup file, or standard input for `-`. A pipe is copied to the volume of `dataDirectory`,
 * because a container may have no other writable one, and /tmp may be in memory.
 */
export async function openBackupInput(
  argument: string,
  dataDirectory: string,
): Promise<BackupInput> {
  if (argument === '-') {
    if (process.stdin.isTTY) {
      throw new StartupError(
        'standard input is a terminal; pipe a backup to it, or pass a file name',
      );
    }
    return {
      path: argument,
      name: 'standard input',
      file: await spool(process.stdin, dataDirectory),
    };
  }
  const path = resolve(argument);
  if (!existsSync(path)) throw new StartupError(`backup file ${path} does not exist`);
  if (statSync(path).isDirectory())
    throw new StartupError(
      `${path} is a directory; add a final slash if it holds a continuous backup`,
    );
  const file = await (statSync(path).isFIFO()
    ? spool(createReadStream(path), dataDirectory)
    : nodeFileSystem.openToRead(path));
  return { path, name: path, file };
}

function spool(stream: AsyncIterable<Buffer>, directory: string): Promise<LogFile> {
  const progressBar = new SingleBar({ format: '{size} MiB received' });
  progressBar.start(1, 0, { size: 0 });
  return writeTemporaryFile(directory, async file => {
    let sizeBytes = 0;
    for await (const chunk of stream) {
      await file.write(chunk, sizeBytes);
      sizeBytes += chunk.length;
      progressBar.update({ size: (sizeBytes / mebibyte).toFixed(1) });
    }
  }).finally(() => progressBar.stop());
}

/** Fills a file that has no name, so that not even a crash leaves it behind. */
export async function writeTemporaryFile(
  directory: string,
  fill: (file: LogFile) => Promise<unknown>,
): Promise<LogFile> {
  if (!existsSync(directory)) return writeTemporaryFile(dirname(directory), fill);
  const path = join(directory, `.gossip-raft-backup-${randomUUID()}`);
  let file: LogFile | undefined;
  try {
    file = await nodeFileSystem.openLogFile(path);
    nodeFileSystem.remove(path);
    await fill(file);
    return file;
  } catch (cause) {
    await file?.close();
    const { code } = cause as NodeJS.ErrnoException;
    if (code === undefined) throw cause;
    throw new StartupError(
      `cannot keep a temporary copy of the backup in ${directory} (${code}); ` +
        'nothing was changed. Check its permissions and free space, or restore from a file',
      { cause },
    );
  }
}
