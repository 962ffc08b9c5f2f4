import { accessSync, constants, existsSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Returns the directory for a server's log files, text records, measurements and agent state.
 * This is the data root, unless only the server's own data directory is writable, as with a volume
 * mounted into a read-only container.
 */
export function resolveOutputRoot(dataRoot: string, nodeId: string): string {
  const serverDirectory = join(dataRoot, nodeId);
  const nestedOutputRoot = join(serverDirectory, 'gossip-raft-output');
  // Keep using this directory if it exists: it holds the agent's records of running services.
  if (existsSync(nestedOutputRoot)) return nestedOutputRoot;
  if (isWritable(dataRoot) || isWritable(join(dataRoot, 'logs'))) return dataRoot;
  return isWritable(serverDirectory) ? nestedOutputRoot : dataRoot;
}

function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}
