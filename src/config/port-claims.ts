import {
  existsSync,
  lstatSync,
  readdirSync,
  readFileSync,
  realpathSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, sep } from 'node:path';
import { z } from 'zod';
import { type Endpoint, formatAddress, isLoopback } from '../common/addresses.ts';
import { StartupError } from '../common/errors/startup-error.ts';
import { rmSync } from '../common/platform/held-files.ts';
import { makeDirectories } from '../common/platform/make-directory.ts';
import type { LoadedConfiguration } from './load-configuration.ts';

/*
 * Two checkouts of a project have the same cluster name and ports, so that their servers cannot tell
 * their clients apart. A server on a loopback port therefore notes its folder in the temporary
 * directory. Without a readable claim, clients connect as usual.
 */

const claimSchema = z.object({
  pid: z.int().positive(),
  clusterName: z.string(),
  /** The configuration file. */
  path: z.string(),
  /** Identify the configuration's folder and the data root, also after a move or through a link. */
  folderIds: z.array(z.string()),
});
type Claim = z.infer<typeof claimSchema>;

/** Windows reports the owner 0 for every file. */
const userId = process.geteuid?.() ?? 0;
const getClaimsFolder = (): string => join(tmpdir(), `gossip-raft-ports-${userId}`);
/** Another user may have created the folder first. */
const isOwned = (folder: string): boolean => lstatSync(folder).uid === userId;

/** Claims the port of a server that listens on loopback. Returns a function that ends the claim. */
export function claimPort(
  { clusterName, path }: LoadedConfiguration,
  dataRoot: string,
  { host, port }: Endpoint,
): () => void {
  if (!isLoopback(host)) return () => undefined;
  const folder = getClaimsFolder();
  const claimPath = join(folder, String(port));
  try {
    makeDirectories(folder);
    if (!isOwned(folder)) return () => undefined;
    for (const name of readdirSync(folder))
      if (hasEnded(readClaim(name))) rmSync(join(folder, name), { force: true });
    const folderIds = identifyFolders(dirname(path), dataRoot);
    const claim: Claim = {
      pid: process.pid,
      clusterName,
      path: realpathSync.native(path),
      folderIds,
    };
    writeFileSync(claimPath, JSON.stringify(claim), { mode: 0o600 });
  } catch {
    // The temporary directory is read-only or full.
  }
  return () => {
    if (readClaim(String(port))?.pid === process.pid) rmSync(claimPath, { force: true });
  };
}

/**
 * Throws a StartupError if a configured port belongs to a server of the same cluster name that runs
 * from another folder. A file that the user has named may be a client's copy, so with `isNamed`,
 * this applies only if the folder has its own data for that server.
 */
export function assertOwnPorts(
  configuration: LoadedConfiguration,
  { isNamed }: { readonly isNamed: boolean },
): void {
  // The servers themselves refuse a client with another name.
  const claims = listClaims(configuration).filter(
    ({ clusterName }) => clusterName === configuration.clusterName,
  );
  const foreignClaims = claims.filter(claim => !isFromFolder(claim, configuration));
  // Each server of one cluster can have its own folder, as after `join --dir`.
  const mayBeSameCluster = isNamed || foreignClaims.length < claims.length;
  const conflict = foreignClaims.find(
    ({ id }) => !mayBeSameCluster || existsSync(join(configuration.dataRoot, id, 'metadata.json')),
  );
  if (conflict !== undefined) throw new StartupError(describeClaim(conflict, configuration));
}

/** Describes a server that has one of the configured ports, unless it runs with this file. */
export function describeOtherClaim(configuration: LoadedConfiguration): string | undefined {
  const ownPath = realpathSync.native(configuration.path);
  const claim = listClaims(configuration).find(({ path }) => path !== ownPath);
  return claim && describeClaim(claim, configuration);
}

type ServerClaim = Claim & { readonly id: string; readonly address: string };

const describeClaim = ({ address, id, path, pid }: ServerClaim, own: LoadedConfiguration): string =>
  `${address}, the address of ${id}, serves the cluster of ${path} (process ${pid}); to use that ` +
  `cluster, pass its file to --config; otherwise stop it, or change the ports in ${own.path}`;

const listClaims = ({ nodes }: LoadedConfiguration): ServerClaim[] =>
  Object.entries(nodes).flatMap(([id, node]) => {
    const claim = isLoopback(node.host) ? readClaim(String(node.port)) : undefined;
    return claim === undefined || hasEnded(claim)
      ? []
      : { ...claim, id, address: formatAddress(node) };
  });

function isFromFolder(claim: Claim, { path, dataRoot }: LoadedConfiguration): boolean {
  const ownIds = identifyFolders(dirname(path), dirname(realpathSync.native(path)), dataRoot);
  if (claim.folderIds.some(id => ownIds.includes(id))) return true;
  // `scripts/run.sh` and `scripts/deploy_local.sh` keep their servers' configurations in these.
  return [dataRoot, join(dirname(path), 'servers')]
    .filter(existsSync)
    .some(folder => claim.path.startsWith(`${realpathSync.native(folder)}${sep}`));
}

const identifyFolders = (...folders: readonly string[]): string[] =>
  folders.filter(existsSync).map(folder => {
    const { dev, ino } = statSync(folder, { bigint: true });
    return `${dev}:${ino}`;
  });

function readClaim(port: string): Claim | undefined {
  try {
    const folder = getClaimsFolder();
    if (!isOwned(folder)) return undefined;
    return claimSchema.parse(JSON.parse(readFileSync(join(folder, port), 'utf8')));
  } catch {
    return undefined;
  }
}

/** A killed server leaves its claim. */
function hasEnded(claim: Claim | undefined): boolean {
  try {
    if (claim !== undefined) process.kill(claim.pid, 0);
    return false;
  } catch {
    return true;
  }
}
