import { appendFileSync, existsSync } from 'node:fs';
import { z } from 'zod';
import { isSameLineage } from '../common/cluster-lineage.ts';
import { ignoreFile } from '../common/platform/git-ignore.ts';
import { privateFileMode } from '../common/platform/private-files.ts';
import { readAsciiFile, readFileVersion } from '../common/platform/read-file.ts';
import { accessRecordFile } from './tls-files.ts';

/*
 * A server's record of revoked tokens, users and grants. It lies outside the data directory, so a
 * restore from an older backup does not undo them. Several servers may append to one file, and files
 * can be concatenated.
 */

const changeSchema = z.object({
  /** Names a token, a user, a user's role or a role's grant. */
  right: z.string(),
  /** False if a revoked right was granted again. */
  isRevoked: z.boolean(),
  clusterId: z.string(),
  /** The audit record up to which the server had applied the log. It also grows across restores. */
  revision: z.int(),
});

/** A change of one right, as one server saw it. */
export type AccessChange = z.infer<typeof changeSchema>;

/** Returns the rights whose last change in the lineage of `clusterId` is a revocation. */
export function listRevokedRights(
  changes: readonly AccessChange[],
  clusterId: string,
): ReadonlySet<string> {
  const revoked = new Set<string>();
  for (const change of changes.toSorted((a, b) => a.revision - b.revision)) {
    // An unrelated cluster may have used this directory, with the same names.
    if (!isSameLineage(change.clusterId, clusterId)) continue;
    if (change.isRevoked) revoked.add(change.right);
    else revoked.delete(change.right);
  }
  return revoked;
}

/** The record in the first of `directories` that is writable. It is read from all of them. */
export class AccessRecord {
  readonly #getDirectories: () => readonly string[];
  readonly #warn: (text: string) => void;
  readonly #files = new Map<string, ParsedFile>();

  constructor(getDirectories: () => readonly string[], warn: (text: string) => void) {
    this.#getDirectories = getDirectories;
    this.#warn = warn;
  }

  /** Throws a StartupError if a file exists, but cannot be read. */
  read(): AccessChange[] {
    return this.#paths.flatMap(path => this.#readFile(path).changes);
  }

  /** Stores the changes durably. Throws if no directory is writable. */
  append(changes: readonly AccessChange[]): void {
    const lines = changes.map(change => `${JSON.stringify(change)}\n`).join('');
    const problems: string[] = [];
    for (const path of this.#paths) {
      try {
        // A checkout of an earlier commit would otherwise undo revocations.
        if (!existsSync(path)) ignoreFile(path);
        const separator = this.#readFile(path).isTorn ? '\n' : '';
        appendFileSync(path, separator + lines, { mode: privateFileMode, flush: true });
        return;
      } catch (error) {
        problems.push((error as Error).message);
      }
    }
    throw new Error(problems.join('; '));
  }

  get #paths(): string[] {
    return this.#getDirectories().map(accessRecordFile);
  }

  #readFile(path: string): ParsedFile {
    const version = readFileVersion(path);
    const previous = this.#files.get(path);
    if (previous?.version === version) return previous;
    const text = existsSync(path) ? readAsciiFile(path) : '';
    const changes = text.split('\n').flatMap((line, index) => {
      try {
        return line.trim() === '' ? [] : changeSchema.parse(JSON.parse(line));
      } catch {
        // A crash can tear a line, which must not cost the other revocations.
        this.#warn(`${path}: line ${index + 1} is invalid and has no effect; repair or delete it`);
        return [];
      }
    });
    const file = { version, changes, isTorn: text !== '' && !text.endsWith('\n') };
    this.#files.set(path, file);
    return file;
  }
}

type ParsedFile = {
  readonly version: string;
  readonly changes: readonly AccessChange[];
  readonly isTorn: boolean;
};
