import { isAbsolute, relative } from 'node:path';
import { sourceMaxBytes } from '../../../machines/services/state.ts';
import { BadDeployment } from '../bad-deployment.ts';
import type { Diagnostics } from '../diagnostics.ts';
import { decodeSource } from '../syntax/decode-text.ts';
import type { Position, SourceFile } from '../syntax/tree.ts';

/**
 * The user's files and environment. It is the reader's only access to either, and only the CLI has
 * one: a document that arrives over the network must not read those of the gateway.
 */
export type Workspace = {
  readonly variables: ReadonlyMap<string, string>;
  /** The folder against which paths on the command line and in messages are resolved. */
  readonly currentFolder: string;
  readonly homeFolder: string;
  /** Follows symbolic links. Returns undefined if the path does not exist. */
  stat(path: string): FileInfo | undefined;
  readFile(path: string): Uint8Array;
  listFolder(path: string): readonly string[];
};

export type FileInfo = {
  readonly kind: 'file' | 'folder' | 'other';
  readonly bytes: number;
  /** Permission bits. */
  readonly mode: number;
};

export const noWorkspaceReason =
  'a document sent over the network cannot refer to other files; use "gossip-raft deploy"';

/** Returns the path as the user would type it. */
export function toDisplayPath({ currentFolder }: Workspace, path: string): string {
  const relativePath = relative(currentFolder, path);
  return relativePath.startsWith('..') || isAbsolute(relativePath) ? path : relativePath || '.';
}

/** Describes why a workspace call failed, as in `cannot be read (EACCES)`. */
export function describeReadError(error: unknown): string {
  const { code } = error as NodeJS.ErrnoException;
  if (typeof code !== 'string') throw error;
  return `cannot be read (${code})`;
}

type TextFileRequest = {
  readonly path: string;
  /** The folder for relative paths in the file. */
  readonly folder: string;
  /** Where the file is named. */
  readonly position: Position | undefined;
  readonly isOptional?: boolean;
};

/** Reads a file that the project refers to. Reports an error and returns undefined on failure. */
export function readSourceFile(
  { path, folder, position, isOptional = false }: TextFileRequest,
  { workspace, diagnostics }: { workspace: Workspace | undefined; diagnostics: Diagnostics },
): SourceFile | undefined {
  if (workspace === undefined) {
    diagnostics.error(position, noWorkspaceReason);
    return undefined;
  }
  const name = toDisplayPath(workspace, path);
  const bytes = readLimited(workspace, path, isOptional);
  try {
    if (typeof bytes !== 'string') return bytes && decodeSource(bytes, { name, folder });
    diagnostics.error(position, `${name} ${bytes}`);
  } catch (error) {
    if (!(error instanceof BadDeployment)) throw error;
    diagnostics.addErrors(error);
  }
  return undefined;
}

/** Returns the content, the reason for a failure, or undefined for a missing optional file. */
function readLimited(
  workspace: Workspace,
  path: string,
  isOptional: boolean,
): Uint8Array | string | undefined {
  if (path === '/dev/null') return new Uint8Array();
  try {
    const info = workspace.stat(path);
    // Python virtual environments are often folders named `.env`.
    if (isOptional && info?.kind !== 'file') return undefined;
    if (info === undefined) return 'does not exist';
    if (info.kind !== 'file') return 'is not a regular file';
    if (info.bytes > sourceMaxBytes) return `is larger than ${sourceMaxBytes / 1024} KiB`;
    return workspace.readFile(path);
  } catch (error) {
    return describeReadError(error);
  }
}
