import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { SecurityMode } from '../../config/security-settings.ts';
import { nodeFileSystem } from '../../storage/fs/file-system.ts';

/**
 * Name of the file that marks a data directory as having run in security mode `require`. It is a
 * separate file so that the format of metadata.json stays the same.
 */
const markerFileName = 'security-required';
const markerText =
  'This server does not start without a "security" section in its configuration.\n';

/**
 * Throws if this data directory has run in security mode `require`, so that starting with an
 * outdated configuration cannot expose its data.
 */
export function assertNoRequireMarker(directory: string, configurationPath: string): void {
  if (!existsSync(join(directory, markerFileName))) return;
  throw new StartupError(
    `the data directory ${directory} has run in security mode "require", but ` +
      `${configurationPath} has no "security" section; restore the section, or disable ` +
      'security explicitly with "security": {"mode": "off"}',
  );
}

/** Durably creates the marker in mode `require` and removes it in mode `off`. */
export function updateRequireMarker(directory: string, mode: SecurityMode): void {
  const path = join(directory, markerFileName);
  if (mode !== (existsSync(path) ? 'off' : 'require')) return;
  if (mode === 'off') nodeFileSystem.remove(path);
  else nodeFileSystem.writeAndSync(path, markerText);
  nodeFileSystem.syncDirectory(directory);
}
