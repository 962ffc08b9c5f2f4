import { spawnSync } from 'node:child_process';
import { existsSync, realpathSync } from 'node:fs';
import { posix } from 'node:path';
import type { Origin } from '../../api/services/origin.ts';
import { gitTimeoutMs } from '../../common/platform/git-ignore.ts';

/** Identifies the project in a folder. The remote is the same in every clone, even a shallow one. */
export function findOrigin(folder: string): Origin {
  const url = runGit(folder, 'remote', 'get-url', 'origin');
  if (url === undefined) return { folder, repository: null };
  // Only `OWNER/NAME` is the same over ssh and HTTPS. The part before `@` can be a token.
  const parts = url.replaceAll(/^.*@|(?:\.git)?\/*$/g, '').split(/[/:\\]/);
  const name = parts.slice(-2).join('/').toLowerCase();
  const path = runGit(folder, 'rev-parse', '--show-prefix') ?? '';
  return { folder, repository: posix.join(name, path).replace(/\/$/, '') };
}

/**
 * Whether `deployed` is known to be another project than the local one. Without repositories to
 * compare, a folder that this machine lacks proves nothing: the project may have moved.
 */
export function isOtherProject(deployed: Origin, local: Origin): boolean {
  if (deployed.repository !== null && local.repository !== null)
    return deployed.repository !== local.repository;
  const { folder } = deployed;
  return existsSync(folder) && realpathSync(folder) !== realpathSync(local.folder);
}

/** Returns undefined if the command fails, or git is not installed. */
function runGit(cwd: string, ...args: readonly string[]): string | undefined {
  const { status, stdout } = spawnSync('git', args, {
    cwd,
    encoding: 'utf8',
    timeout: gitTimeoutMs,
    windowsHide: true,
  });
  return status === 0 ? stdout.trim() : undefined;
}
