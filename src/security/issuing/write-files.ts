import { chmodSync, chownSync, existsSync, realpathSync, statSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { StartupError } from '../../common/errors/startup-error.ts';
import { renameSync, rmSync } from '../../common/platform/held-files.ts';
import { makeDirectories } from '../../common/platform/make-directory.ts';
import { createPartialPath, createPrivateFile } from '../../common/platform/private-files.ts';
import type { KeyPair } from '../certificates.ts';
import type { Identity } from '../identity.ts';
import { identityFiles } from '../tls-files.ts';

export type OutputFile = {
  readonly path: string;
  readonly content: string;
  /** A secret file has mode 0600, and git ignores it. */
  readonly isSecret?: boolean;
};

export function toKeyPairFiles(directory: string, identity: Identity, pair: KeyPair): OutputFile[] {
  const files = identityFiles(directory, identity);
  return [
    { path: files.key, content: pair.key, isSecret: true },
    { path: files.cert, content: pair.cert },
  ];
}

/** Throws a StartupError if one of the files exists. */
export function assertAbsent(files: readonly { readonly path: string }[]): void {
  const existingFile = files.find(({ path }) => existsSync(path));
  if (existingFile === undefined) return;
  throw new StartupError(
    `${existingFile.path} already exists; nothing was changed. Move it or use another directory.`,
  );
}

/**
 * Creates or replaces files. All are staged first and then renamed in order, so a failed write
 * changes none of them and a running server never reads a partial file.
 */
export function writeFiles(files: readonly OutputFile[]): void {
  const targetByTempPath = new Map<string, string>();
  try {
    for (const { path, content, isSecret } of files) {
      makeDirectories(dirname(path));
      const existingStats = statSync(path, { throwIfNoEntry: false });
      const target = existingStats === undefined ? path : realpathSync(path);
      const tempPath = createPartialPath(target);
      targetByTempPath.set(tempPath, target);
      const mode = existingStats === undefined ? 0o644 : 0o600;
      if (isSecret) createPrivateFile(target, content, tempPath);
      else writeFileSync(tempPath, content, { flag: 'wx', mode, flush: true });
      if (existingStats === undefined) continue;
      // The server's account must still be able to read a file that root replaces.
      if (process.getuid?.() === 0) chownSync(tempPath, existingStats.uid, existingStats.gid);
      if (!isSecret) chmodSync(tempPath, existingStats.mode);
    }
    for (const [tempPath, target] of targetByTempPath) renameSync(tempPath, target);
  } finally {
    for (const tempPath of targetByTempPath.keys()) rmSync(tempPath, { force: true });
  }
}
