import {
  existsSync,
  readdirSync,
  readFileSync,
  realpathSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { z } from 'zod';
import { formatAddress, isLoopback } from '../common/addresses.ts';
import { StartupError } from '../common/errors/startup-error.ts';
import { rmSync } from '../common/platform/held-files.ts';
import type { LoadedConfiguration } from './load-configuration.ts';

/*
 * Two projects can have the same cluster name and ports, so that their servers cannot tell their
 * clients apart. A running `dev` therefore notes its project in the temporary directory, in one
 * file for each port. Without a readable claim, clients connect as usual.
 */

const claimSchema = z.object({
  pid: z.int().positive(),
  clusterName: z.string(),
  path: z.string(),
  project: z.string(),
  dataRoot: z.string(),
});
type Claim = z.infer<typeof claimSchema>;

const toClaimPath = (port: number): string => join(tmpdir(), `gossip-raft-dev-${port}.json`);

const listLocalServers = ({ nodes }: LoadedConfiguration) =>
  Object.entries(nodes).filter(([, { host }]) => isLoopback(host));

/** Claims the loopback ports of the configured servers until this process exits. */
export function claimPorts(configuration: LoadedConfiguration): void {
  const paths = listLocalServers(configuration).map(([, { port }]) => toClaimPath(port));
  const removeClaims = (): void => {
    for (const path of paths) if (readClaim(path)?.pid === process.pid) rmSync(path);
  };
  process.once('exit', removeClaims);
  try {
    const claim: Claim = { pid: process.pid, ...describeProject(configuration) };
    for (const path of paths) {
      rmSync(path, { force: true });
      writeFileSync(path, JSON.stringify(claim), { flag: 'wx', mode: 0o600 });
    }
  } catch {
    // The directory is read-only, or the file belongs to another user.
  }
}

/**
 * Throws a StartupError if `dev` of another project has one of the configured ports. A project
 * without data of its own may have copied the configuration to use that cluster, so it passes.
 */
export function assertOwnPorts(configuration: LoadedConfiguration): void {
  for (const [id, node] of listLocalServers(configuration)) {
    if (!existsSync(join(configuration.dataRoot, id, 'metadata.json'))) continue;
    const claim = readClaim(toClaimPath(node.port));
    // The servers themselves refuse a client with another name.
    if (claim?.clusterName !== configuration.clusterName || !isInForce(claim)) continue;
    const { project, dataRoot } = describeProject(configuration);
    if (claim.project === project || claim.dataRoot === dataRoot) continue;
    throw new StartupError(
      `${formatAddress(node)}, the address of ${id}, serves the cluster of ${claim.project} ` +
        `("dev", process ${claim.pid}), and not the data in ${dataRoot}; stop that cluster, ` +
        `change the ports in ${configuration.path}, or use that project's configuration`,
    );
  }
}

/**
 * Describes the `dev` that has one of the configured ports, unless it runs with this configuration.
 * A client would be refused there, or would use that cluster's data.
 */
export function describeOtherClaim(configuration: LoadedConfiguration): string | undefined {
  for (const [id, node] of listLocalServers(configuration)) {
    const claim = readClaim(toClaimPath(node.port));
    if (claim === undefined || !isInForce(claim)) continue;
    if (claim.path === realpathSync.native(configuration.path)) continue;
    return (
      `${formatAddress(node)}, the address of ${id}, serves the cluster of ${claim.path} ("dev", ` +
      `process ${claim.pid}); pass that file to --config, or change the ports in ${configuration.path}`
    );
  }
  return undefined;
}

const describeProject = ({
  clusterName,
  path,
  dataRoot,
}: LoadedConfiguration): Omit<Claim, 'pid'> => ({
  clusterName,
  path: realpathSync.native(path),
  project: realpathSync.native(dirname(path)),
  dataRoot: realpathSync.native(dataRoot),
});

function readClaim(path: string): Claim | undefined {
  try {
    // Other users can write to the directory. Windows reports the owner 0 for every file.
    if (statSync(path).uid !== (process.geteuid?.() ?? 0)) return undefined;
    return claimSchema.parse(JSON.parse(readFileSync(path, 'utf8')));
  } catch {
    return undefined;
  }
}

/** A killed `dev` leaves its claim, and another process may get its ID. Its servers then hold no lock. */
function isInForce({ pid, dataRoot }: Claim): boolean {
  try {
    process.kill(pid, 0);
    return readdirSync(dataRoot).some(name => existsSync(join(dataRoot, name, 'lock')));
  } catch {
    return false;
  }
}
