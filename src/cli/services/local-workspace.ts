import { readdirSync, readFileSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import type { FileInfo, Workspace } from '../../orchestrator/compose/project/workspace.ts';

/** Gives the Compose reader access to this machine's files and to the given variables. */
export const createLocalWorkspace = (
  environment: NodeJS.ProcessEnv = process.env,
  currentFolder = process.cwd(),
): Workspace => ({
  variables: new Map(
    Object.entries(environment).flatMap(([name, value]) =>
      value === undefined ? [] : [[name, value]],
    ),
  ),
  currentFolder,
  homeFolder: environment['HOME'] ?? homedir(),
  stat,
  readFile: path => readFileSync(path),
  listFolder: path => readdirSync(path),
});

function stat(path: string): FileInfo | undefined {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats === undefined) return undefined;
  const kind = stats.isFile() ? 'file' : stats.isDirectory() ? 'folder' : 'other';
  return { kind, bytes: stats.size, mode: stats.mode & 0o777 };
}
