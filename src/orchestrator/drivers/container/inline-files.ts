import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { removeInBackground } from '../../logs/discard.ts';
import { type InlineFile, isSeed } from '../../spec/container-settings.ts';
import type { RunId } from '../../spec/driver.ts';
import type { ServiceSpec } from '../../spec/unit-spec.ts';

/* Writes the files that travel with a deployment to the agent's directory, for bind mounts. */

export const defaultFileMode = 0o444;
export const defaultDirectoryMode = 0o755;

type InlineMount = { readonly source: string; readonly file: InlineFile };

const getRunDirectory = (folder: string, { instance, epoch }: RunId): string =>
  join(folder, instance, `files-${epoch}`);

/** Lists the service's files to mount, each with its path on the server. */
export const listInlineMounts = (
  folder: string,
  run: RunId,
  { name, inlineFiles = [] }: ServiceSpec,
): InlineMount[] =>
  inlineFiles
    .filter(file => !isSeed(file))
    .map((file, index) => ({ source: join(getRunDirectory(folder, run), name, `${index}`), file }));

export function writeInlineFiles(folder: string, run: RunId, service: ServiceSpec): void {
  for (const { source, file } of listInlineMounts(folder, run, service)) {
    // Any user in the container may read the files. This directory keeps out the host's users.
    mkdirSync(dirname(source), { recursive: true, mode: 0o700 });
    if ('data' in file) {
      writeFile(source, file.data, file.mode);
      continue;
    }
    createDirectories(source, []);
    for (const { path, data, mode } of file.entries) {
      const parts = path.split('/');
      createDirectories(source, data === undefined ? parts : parts.slice(0, -1));
      if (data !== undefined) writeFile(join(source, path), data, mode);
    }
  }
}

export const removeInlineFiles = (folder: string, run: RunId): void =>
  removeInBackground(getRunDirectory(folder, run));

/** Sets modes with `chmod`, so that the agent's umask does not apply. */
function writeFile(path: string, base64: string, mode = defaultFileMode): void {
  writeFileSync(path, Buffer.from(base64, 'base64'), { flag: 'wx' });
  chmodSync(path, mode);
}

function createDirectories(root: string, parts: readonly string[]): void {
  for (let depth = 0; depth <= parts.length; depth += 1) {
    const path = join(root, ...parts.slice(0, depth));
    if (mkdirSync(path, { recursive: true }) !== undefined) chmodSync(path, defaultDirectoryMode);
  }
}
