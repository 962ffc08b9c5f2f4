import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isSuccessor } from '../../common/cluster-lineage.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { quoteForShell } from '../../common/shell-quote.ts';
import type { View } from '../../consensus/index.ts';
import { findMember } from '../../consensus/state/quorum.ts';
import { replacedMarkerName } from '../../storage/directory/owned-files.ts';
import type { FileSystem } from '../../storage/fs/file-system.ts';
import { toGrpcAddress } from '../../transport/grpc/channel-options.ts';
import { type DialCredentials, isDialingTls } from '../../transport/grpc/dialer.ts';
import { fetchClusterId } from '../../transport/peer/fetch-cluster-id.ts';
import type { ForeignPeer } from '../../transport/peer/transport.ts';
import type { ServerContext } from '../core/server-context.ts';
import { resolvePeerAddresses } from './peer-addresses.ts';
import { stopConsensus } from './shutdown.ts';

/*
 * Stops a server whose cluster has been replaced by `recover` or `restore`. See "Successors" in
 * docs/internals/protocol.md.
 */

/** Stops consensus and calls `fatal` once the server meets its cluster's successor. */
export function stopWhenReplaced(
  context: ServerContext,
  fileSystem: FileSystem,
  directory: string,
  fatal: (message: string) => void,
): void {
  const { members } = context.security;
  const doubtedPeers = new Set<string>();
  context.foreignPeers.onContact = async peer => {
    const view = context.host.view();
    if (!claimsReplacement(view, peer) || doubtedPeers.has(peer.server)) return;
    const member = resolvePeerAddresses(view).find(({ id }) => id === peer.server);
    if (member === undefined) return;
    doubtedPeers.add(peer.server);
    const isProven = await isAuthentic(peer, members.dial, () => fetchClusterId(member, members));
    doubtedPeers.delete(peer.server);
    if (!isProven || context.host.isStopped) return;
    stopConsensus(context);
    fatal(markReplaced(fileSystem, directory, peer));
  };
}

/** Whether the contact says that this cluster's successor runs at a member's address. */
export function claimsReplacement(
  view: View,
  { server, clusterId, address, isAnswer }: ForeignPeer,
): boolean {
  const config = view.newestConfig;
  if (config?.clusterId === undefined || !isSuccessor(clusterId, config.clusterId)) return false;
  // A caller can claim any name.
  if (!isAnswer) return false;
  // A copy of this cluster may run at the mistyped address of a new member.
  if (findMember(config, server)?.directoryId === undefined) return false;
  // A link also tries the address that its member has left, where a copy may run by now.
  return resolvePeerAddresses(view).some(
    peer => peer.id === server && toGrpcAddress(peer) === address,
  );
}

/**
 * Whether a server may believe the answer. In mode `accept`, peers use plaintext connections, which
 * can lead to a stranger, so the peer must repeat its answer over TLS.
 */
export async function isAuthentic(
  { clusterId }: ForeignPeer,
  dial: DialCredentials,
  askOverTls: () => Promise<string | undefined>,
): Promise<boolean> {
  if (dial.store.current.mode === 'off' || isDialingTls(dial)) return true;
  return (await askOverTls()) === clusterId;
}

/** Marks the data directory, so that its server does not start again. Returns why it stops. */
function markReplaced(
  fileSystem: FileSystem,
  directory: string,
  { server, clusterId, address }: ForeignPeer,
): string {
  const finding = `the cluster ${clusterId} answers at ${address}, the address of ${server}`;
  const message = `${finding}. ${explainReplacement(directory)}`;
  try {
    fileSystem.writeAndSync(join(directory, replacedMarkerName), `${finding}\n`);
    fileSystem.syncDirectory(directory);
    return message;
  } catch (error) {
    return `${message}. That file could not be written (${(error as Error).message}), so disable this server now`;
  }
}

/** Throws a StartupError if the server has learned of a successor, which may be down by now. */
export function assertNotReplaced(directory: string): void {
  if (existsSync(join(directory, replacedMarkerName)))
    throw new StartupError(explainReplacement(directory));
}

const explainReplacement = (directory: string): string =>
  `The cluster of ${directory} has been replaced by a recovered or restored one, so this server ` +
  'does not serve. Its data may have writes that the new cluster lacks: save them with ' +
  `"gossip-raft export ${quoteForShell(directory)} FILE". Then move the directory away, start the server with ` +
  'an empty one, and add it with "gossip-raft member add". If the new cluster was a mistake, ' +
  `stop all its servers and delete ${join(directory, replacedMarkerName)}`;
