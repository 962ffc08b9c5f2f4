import { createHash } from 'node:crypto';
import { createReadStream, statSync } from 'node:fs';
import { resolve } from 'node:path';

/** Checks every checksum of a backup file, and returns its path and a hash of its content. */
export async function verifyBackup(file, release) {
  const path = resolve(file);
  if (!statSync(path, { throwIfNoEntry: false })?.isFile()) {
    throw new Error(`${path} is not a file; --restore reads the backup once for each host`);
  }
  const { nodeFileSystem } = await release.import('storage/fs/file-system.js');
  const { readBackup } = await release.import('storage/snapshot/backup-file.js');
  for await (const _ of readBackup(nodeFileSystem, path));
  const hash = createHash('sha256');
  for await (const chunk of createReadStream(path)) hash.update(chunk);
  return { path, id: hash.digest('hex') };
}

/** Throws unless the host is empty, or an interrupted run has restored this backup there. */
export function assertRestorable({ target, hasData, isRunning, restoring, directory }, backup) {
  if (hasData ? restoring === backup.id : !isRunning) return;
  throw new Error(
    `${target.label} already has a server; to replace it with the backup, stop the cluster ` +
      `with --stop and move ${directory} away`,
  );
}
