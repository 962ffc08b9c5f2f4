import { join } from 'node:path';
import { mebibyte } from '../../../common/types.ts';
import { describeReadError, type FileInfo, type Workspace } from '../project/workspace.ts';

/* Reads the files that travel with a deployment, within the size limits. */

export const serviceFilesMaxBytes = mebibyte / 2;
export const deploymentFilesMaxBytes = 2 * mebibyte;
export const serviceFilesMax = 1000;

/** An entry without `data` is an empty folder. `data` is Base64. */
export type FolderEntry = { path: string; data?: string; mode?: number };
export type LocalContent =
  | { readonly kind: 'missing' }
  | { readonly kind: 'file'; readonly data: string; readonly mode: number }
  | { readonly kind: 'folder'; readonly entries: FolderEntry[] }
  /** `problem` continues a sentence that begins with the path. */
  | { readonly kind: 'failed'; readonly problem: string; readonly isTooLarge: boolean };

/** Files that only keep an otherwise empty folder in Git, or that the desktop leaves behind. */
const placeholderPattern = /^\.(?:gitkeep|keep|gitignore|DS_Store)$/;

class LimitExceeded extends Error {}

/** The owner differs in the container, so everyone may read. Only the execute bit is kept. */
const toMode = ({ mode }: FileInfo): number => ((mode & 0o111) === 0 ? 0o644 : 0o755);

export class LocalFiles {
  readonly #workspace: Workspace;
  readonly #usageByService = new Map<string, { bytes: number; count: number }>();

  constructor(workspace: Workspace) {
    this.#workspace = workspace;
  }

  /** Reads a file or a folder, and counts it towards the limits of `service`. */
  read(service: string, path: string): LocalContent {
    const usage = { bytes: 0, count: 0, ...this.#usageByService.get(service) };
    const usedBytes = [...this.#usageByService.values()].reduce((sum, { bytes }) => sum + bytes, 0);
    const otherServicesBytes = usedBytes - usage.bytes;
    const charge = ({ kind, bytes }: FileInfo): void => {
      usage.count += 1;
      usage.bytes += kind === 'file' ? bytes : 0;
      if (usage.bytes > serviceFilesMaxBytes || usage.count > serviceFilesMax)
        throw new LimitExceeded(
          `${serviceFilesMaxBytes / 1024} KiB or ${serviceFilesMax} files per service`,
        );
      if (otherServicesBytes + usage.bytes > deploymentFilesMaxBytes)
        throw new LimitExceeded(`${deploymentFilesMaxBytes / mebibyte} MiB per deployment`);
    };
    try {
      const content = this.#read(path, charge);
      this.#usageByService.set(service, usage);
      return content;
    } catch (error) {
      const isTooLarge = error instanceof LimitExceeded;
      const problem = isTooLarge
        ? `exceeds the limit for files that travel, ${error.message}: use a named volume, an absolute path on the servers, or put the files in the image`
        : describeReadError(error);
      return { kind: 'failed', problem, isTooLarge };
    }
  }

  #read(path: string, charge: (info: FileInfo) => void): LocalContent {
    const info = this.#workspace.stat(path);
    if (info === undefined) return { kind: 'missing' };
    if (info.kind === 'other')
      return { kind: 'failed', problem: 'is neither a file nor a folder', isTooLarge: false };
    charge(info);
    if (info.kind === 'file') {
      const data = Buffer.from(this.#workspace.readFile(path)).toString('base64');
      return { kind: 'file', data, mode: toMode(info) };
    }
    const names = this.#workspace.listFolder(path).toSorted();
    const entries: FolderEntry[] = [];
    for (const name of names.every(entry => placeholderPattern.test(entry)) ? [] : names) {
      const child = this.#read(join(path, name), charge);
      if (child.kind === 'failed')
        return { ...child, problem: `has ${name}, which ${child.problem}` };
      entries.push(...toEntries(name, child));
    }
    return { kind: 'folder', entries };
  }
}

function toEntries(name: string, content: LocalContent): FolderEntry[] {
  if (content.kind === 'file') return [{ path: name, data: content.data, mode: content.mode }];
  // A broken symbolic link has no content.
  if (content.kind !== 'folder') return [];
  if (content.entries.length === 0) return [{ path: name }];
  return content.entries.map(entry => ({ ...entry, path: `${name}/${entry.path}` }));
}
