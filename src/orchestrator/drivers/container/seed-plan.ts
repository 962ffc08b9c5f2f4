import { createHash } from 'node:crypto';
import type { InlineFile } from '../../spec/container-settings.ts';

/*
 * Decides which deployed files may replace those in a volume. The manifest has one line for each:
 *
 *   HASH                    a deployed file. A manifest from 0.4.0 has only these lines
 *   copied PATH_HASH HASH   the content that was last copied to a path
 *   overwritten ID          a request to overwrite that has been carried out
 */

type SeedEntry = Extract<InlineFile, { entries: unknown }>['entries'][number];

/** `other` is a directory, a link, or a file that is too large to have been deployed. */
export type ReadSeedFile = (path: string) => Promise<Buffer | 'missing' | 'other'>;

export type SeedPlan = {
  readonly copies: readonly SeedEntry[];
  /** The files that both the user and the service have changed. */
  readonly keptPaths: readonly string[];
  readonly manifest: string;
};

const rememberedOverwritesMax = 100;

export async function planSeed(
  entries: readonly SeedEntry[],
  manifest: string,
  read: ReadSeedFile,
): Promise<SeedPlan> {
  const { copiedHashes, oldHashes, overwriteIds } = parseManifest(manifest);
  const [copies, keptPaths, lines]: [SeedEntry[], string[], string[]] = [[], [], []];
  for (const entry of entries) {
    const { path, overwriteId } = entry;
    const [pathHash, deployedHash] = [hashEntry({ path }), hashEntry(entry)];
    const copiedHash = copiedHashes.get(pathHash);
    const wasCopied = (hash: string): boolean => hash === copiedHash || oldHashes.has(hash);
    // A request counts once. Otherwise a restart or a rollback would destroy later writes.
    const isForced = overwriteId !== undefined && !overwriteIds.includes(overwriteId);
    const action = isForced ? 'copy' : await chooseAction(entry, wasCopied, copiedHash, read);
    if (action === 'copy') copies.push(entry);
    if (action === 'keep') keptPaths.push(path);
    const newHash = action === 'keep' ? (copiedHash ?? '-') : deployedHash;
    lines.push(deployedHash, `copied ${pathHash} ${newHash}`);
  }
  const newIds = new Set([...overwriteIds, ...entries.flatMap(entry => entry.overwriteId ?? [])]);
  const idLines = [...newIds].slice(-rememberedOverwritesMax).map(id => `overwritten ${id}`);
  return { copies, keptPaths, manifest: [...lines, ...idLines].join('\n') };
}

async function chooseAction(
  entry: SeedEntry,
  wasCopied: (hash: string) => boolean,
  copiedHash: string | undefined,
  read: ReadSeedFile,
): Promise<'copy' | 'keep' | 'skip'> {
  const { path, data } = entry;
  if (wasCopied(hashEntry(entry))) return 'skip';
  const current = await read(path);
  // A file that was copied and is now missing has been deleted by the service.
  if (current === 'missing') return copiedHash === undefined ? 'copy' : 'keep';
  if (current === 'other') return data === undefined ? 'skip' : 'keep';
  const currentData = current.toString('base64');
  if (currentData === data) return 'skip';
  return wasCopied(hashEntry({ path, data: currentData })) ? 'copy' : 'keep';
}

function parseManifest(manifest: string) {
  const lines = manifest.split('\n').map(line => line.split(' '));
  const copiedHashes = new Map(
    lines.flatMap(([word, path, hash]) => (word === 'copied' ? [[path, hash] as const] : [])),
  );
  return {
    copiedHashes,
    oldHashes: new Set(copiedHashes.size === 0 ? lines.flat() : []),
    overwriteIds: lines.flatMap(([word, id = '']) => (word === 'overwritten' ? id : [])),
  };
}

const hashEntry = ({ path, data }: Pick<SeedEntry, 'path' | 'data'>): string =>
  createHash('sha256')
    .update(JSON.stringify([path, data]))
    .digest('hex');
