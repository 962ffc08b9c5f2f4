import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Whether the folder is known to belong to Gossip-Raft, and to no application: a checkout, or the
 * installation or `--dir` of a deployment script.
 */
export function isOwnFolder(folder: string): boolean {
  const read = (name: string) => readFields(join(folder, name));
  const { id, httpPort, hasSharedEnvFile } = read('deployment.json');
  return (
    read('package.json')['name'] === 'gossip-raft' ||
    read('installation.json')['deploymentId'] !== undefined ||
    (id !== undefined && httpPort !== undefined && hasSharedEnvFile !== true)
  );
}

/** Returns no fields for a missing file, or one that is not JSON. */
function readFields(path: string): Readonly<Record<string, unknown>> {
  try {
    return { ...JSON.parse(readFileSync(path, 'utf8')) };
  } catch {
    return {};
  }
}
