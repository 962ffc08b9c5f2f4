import { createHash } from 'node:crypto';
import { createRequire } from 'node:module';
import { posix } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import type { Container } from 'dockerode';
import { isSeed } from '../../spec/container-settings.ts';
import type { ServiceSpec } from '../../spec/unit-spec.ts';
import { isNotFoundError } from './container-engine.ts';
import { defaultDirectoryMode } from './inline-files.ts';

/* Copies the files of a writable directory of the project into the volume that replaces it. */

/** Lists the hashes of the copied files. It is in the volume, so it moves with the data. */
const manifestName = '.gossip-raft-seed';
const defaultFileMode = 0o644;

/** The part of the package `tar-stream` that is used here. */
type TarStream = {
  pack(): Readable & { entry(header: object, content?: Buffer): void; finalize(): void };
  extract(): Writable;
};
const loadTar = (): TarStream => createRequire(import.meta.url)('tar-stream');

/**
 * Copies the files that are new or changed in the specification into a container that has not yet
 * started. Other files are left alone, because the service may have written to them.
 */
export async function seedVolumes(container: Container, service: ServiceSpec): Promise<void> {
  for (const { target, entries } of service.inlineFiles?.filter(isSeed) ?? []) {
    const copiedHashes = new Set(await readManifest(container, target));
    const changedEntries = entries.filter(entry => !copiedHashes.has(hashEntry(entry)));
    if (changedEntries.length === 0) continue;
    const archive = loadTar().pack();
    for (const { path: name, data, mode } of changedEntries) {
      if (data === undefined) {
        archive.entry({ name, type: 'directory', mode: mode ?? defaultDirectoryMode });
      } else archive.entry({ name, mode: mode ?? defaultFileMode }, Buffer.from(data, 'base64'));
    }
    archive.entry({ name: manifestName }, Buffer.from(entries.map(hashEntry).join('\n')));
    archive.finalize();
    // `copyUIDGID` makes the container's user the owner.
    const options = { path: target, copyUIDGID: true };
    await container.putArchive(await buffer(archive), options);
  }
}

const hashEntry = ({ path, data }: { path: string; data?: string | undefined }): string =>
  createHash('sha256')
    .update(JSON.stringify([path, data]))
    .digest('hex');

async function readManifest(container: Container, directory: string): Promise<string[]> {
  let content = '';
  const extractor = loadTar()
    .extract()
    .on('entry', (_: unknown, entry: Readable, next: (error?: unknown) => void) => {
      text(entry).then(entryText => {
        content = entryText;
        next();
      }, next);
    });
  try {
    const path = posix.join(directory, manifestName);
    await pipeline(await container.getArchive({ path }), extractor);
  } catch (error) {
    if (!isNotFoundError(error)) throw error;
  }
  return content.split('\n');
}
