import { createRequire } from 'node:module';
import { posix } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import type { Container } from 'dockerode';
import type { Header } from 'tar-stream';
import { quoteForShell } from '../../../common/shell-quote.ts';
import { mebibyte } from '../../../common/types.ts';
import { isSeed } from '../../spec/container-settings.ts';
import type { ServiceSpec } from '../../spec/unit-spec.ts';
import { getEngineMessage, isNotFoundError } from './container-engine.ts';
import { defaultDirectoryMode } from './inline-files.ts';
import { planSeed, type ReadSeedFile, type SeedPlan } from './seed-plan.ts';

/* Copies the files of a writable directory of the project into the volume that replaces it. */

/** Lists the hashes of the copied files. It is in the volume, so it moves with the data. */
const manifestName = '.gossip-raft-seed';
const defaultFileMode = 0o644;
/** No deployed file is larger, so the service has written such a file. */
const fileMaxBytes = mebibyte;

/** The package's streams work with those of Node.js, although their declared types do not. */
type TarStream = {
  pack(): Readable & { entry(header: object, content?: Buffer): void; finalize(): void };
  extract(): Writable;
};
const loadTar = (): TarStream => createRequire(import.meta.url)('tar-stream');

/**
 * Copies new and changed files into a container that has not yet started. Returns a notice for each
 * file that it left alone because the service has changed it.
 */
export async function seedVolumes(container: Container, service: ServiceSpec): Promise<string[]> {
  const notices: string[] = [];
  for (const { target, entries } of service.inlineFiles?.filter(isSeed) ?? []) {
    const read: ReadSeedFile = path => readFile(container, posix.join(target, path));
    const manifestFile = await read(manifestName);
    const manifest = Buffer.isBuffer(manifestFile) ? manifestFile.toString() : '';
    // Spares one request per file on the first start.
    const isEmpty = manifest === '' && (await isEmptyDirectory(container, target));
    const plan = await planSeed(entries, manifest, isEmpty ? async () => 'missing' : read);
    if (plan.copies.length > 0 || plan.manifest !== manifest) await write(container, target, plan);
    for (const path of plan.keptPaths.map(keptPath => posix.join(target, keptPath)))
      notices.push(
        `gossip-raft: kept ${path}, which the service has changed; to replace it with yours, deploy with --overwrite ${quoteForShell(path)}`,
      );
  }
  return notices;
}

async function write(container: Container, target: string, { copies, manifest }: SeedPlan) {
  const archive = loadTar().pack();
  for (const { path: name, data, mode } of copies) {
    if (data === undefined) {
      archive.entry({ name, type: 'directory', mode: mode ?? defaultDirectoryMode });
    } else archive.entry({ name, mode: mode ?? defaultFileMode }, Buffer.from(data, 'base64'));
  }
  archive.entry({ name: manifestName }, Buffer.from(manifest));
  archive.finalize();
  // `copyUIDGID` makes the container's user the owner.
  await container.putArchive(await buffer(archive), { path: target, copyUIDGID: true });
}

async function readFile(container: Container, path: string): ReturnType<ReadSeedFile> {
  try {
    const content = await scanArchive(container, path, async ({ type, size }, entry) =>
      type === 'file' && size <= fileMaxBytes ? buffer(entry) : 'other',
    );
    return content ?? 'other';
  } catch (error) {
    if (/not a directory/.test(getEngineMessage(error))) return 'other';
    if (isNotFoundError(error)) return 'missing';
    throw error;
  }
}

async function isEmptyDirectory(container: Container, path: string): Promise<boolean> {
  const ownNames = ['.', '/', posix.basename(path)];
  const hasContent = await scanArchive(container, path, async ({ name, type }) => {
    const isSelf = type === 'directory' && ownNames.includes(name.replace(/(?<=.)\/$/, ''));
    // A subdirectory may have the same name, but then the scan goes on to its content.
    return isSelf ? undefined : true;
  });
  return hasContent === undefined;
}

/** Reads the archive of a path only until `visit` returns a result, because it may be huge. */
async function scanArchive<Result>(
  container: Container,
  path: string,
  visit: (header: Header, entry: Readable) => Promise<Result | undefined>,
): Promise<Result | undefined> {
  const archive = (await container.getArchive({ path })) as Readable;
  const extractor = loadTar().extract();
  return new Promise<Result | undefined>((resolve, reject) => {
    extractor.on('entry', (header: Header, entry: Readable, next: () => void) => {
      visit(header, entry).then(
        result => (result === undefined ? next() : resolve(result)),
        reject,
      );
    });
    pipeline(archive, extractor).then(() => resolve(undefined), reject);
  }).finally(() => archive.destroy());
}
