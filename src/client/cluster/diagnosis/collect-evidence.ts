import { nameResolver } from '../../../common/dns/lookup.ts';
import { ClusterError, isAccessError } from '../../../common/errors/cluster-error.ts';
import { system } from '../../../common/platform/system.ts';
import type { Diagnostics__Output as Diagnostics } from '../../../transport/generated/gossipraft/Diagnostics.ts';
import { type ProbeResult, probeTcp } from '../../../transport/grpc/tcp-probe.ts';
import type { ClusterClient, ServerDescription } from '../../cluster-client.ts';
import { unreachableError } from '../../connection/server-calls.ts';
import type { ServerAddress } from '../../connection/server-connection.ts';
import {
  addRelayedServers,
  type ClusterView,
  isSlowToRespond,
  mergeViews,
} from '../cluster-view.ts';
import { findSilentLeader } from '../link-conditions.ts';
import { findTrimAdvice } from './disk-space.ts';

/** Leaves time for a server's own probes, which take up to 1.2 s. */
const describeTimeoutMs = 2500;
/** The time for a second request to a server that is running but slow. */
const slowDescribeTimeoutMs = 6000;

/** A server's wall clock minus the observer's, accurate to within `uncertaintyMs`. */
export type ClockOffset = { readonly offsetMs: number; readonly uncertaintyMs: number };

export type ServerEvidence = {
  readonly id: string;
  readonly description?: ServerDescription;
  readonly diagnostics?: Diagnostics;
  readonly clock?: ClockOffset;
  /** Why the request failed, if more is known than that it did. */
  readonly failure?: ClusterError;
  /** Set if the request failed for no known reason. */
  readonly tcp?: ProbeResult;
};

/** Measurements beyond those of a `ClusterView`. */
export type Evidence = {
  /** Names the process that made the measurements, such as `the gateway`. */
  readonly observer: string;
  readonly servers: readonly ServerEvidence[];
  /** Where the journal is large, and how to trim it. Set only if a disk is short of space. */
  readonly trimAdvice?: string | undefined;
};

/** Probes all servers in parallel. Needs no leader. Rejects only if the caller is denied access. */
export async function collectEvidence(
  client: ClusterClient,
  observer: string,
): Promise<{ readonly view: ClusterView; readonly evidence: Evidence }> {
  // Connect first, so that the handshakes do not count as uncertainty of the clocks.
  await client.fetchClusterId();
  const probeAll = (servers: readonly ServerAddress[]) =>
    Promise.all(servers.map(server => probeServer(client, server, describeTimeoutMs)));
  const probed = await probeAll(client.servers);
  // The responses can reveal more members.
  probed.push(...(await probeAll(client.servers.filter(({ id }) => !hasId(probed, id)))));
  const responses = probed.map(({ description }) => description);
  const silentLeader = await findSilentLeader(client, responses);
  const servers = await Promise.all(
    probed.flatMap(evidence => {
      const server = client.servers.find(({ id }) => id === evidence.id);
      if (server === undefined) return [];
      const isSlow = server.id === silentLeader || isSlowToRespond(server.id, responses);
      return [isSlow ? probeServer(client, server, slowDescribeTimeoutMs) : evidence];
    }),
  );
  const descriptions = servers.flatMap(({ description }) => description ?? []);
  const denial = servers.find(({ failure }) => isAccessError(failure))?.failure;
  if (denial !== undefined && descriptions.length === 0) throw denial;
  const disks = servers.flatMap(({ id, description, diagnostics }) =>
    diagnostics?.disk
      ? { id, isFull: description?.isDiskFull === true, disk: diagnostics.disk }
      : [],
  );
  return {
    view: addRelayedServers(client, mergeViews(client.servers, descriptions)),
    evidence: { observer, servers, trimAdvice: await findTrimAdvice(client, disks) },
  };
}

const hasId = (servers: readonly { readonly id: string }[], id: string): boolean =>
  servers.some(server => server.id === id);

async function probeServer(
  client: ClusterClient,
  server: ServerAddress,
  timeoutMs: number,
): Promise<ServerEvidence> {
  const { id } = server;
  const sentAtWallMs = system.wallNow();
  const sentAtMs = system.now();
  try {
    const description = await client.describe(id, timeoutMs, { wantsDiagnostics: true });
    const { diagnostics } = description;
    if (diagnostics === undefined) return { id, description };
    // As in NTP: the request arrived at some point of the round trip, less the server's own time.
    const uncertaintyMs = Math.max(0, system.now() - sentAtMs - diagnostics.tookMs) / 2;
    const offsetMs = diagnostics.receivedAtWallMs - (sentAtWallMs + uncertaintyMs);
    return { id, description, diagnostics, clock: { offsetMs, uncertaintyMs } };
  } catch (failure) {
    if (!(failure instanceof ClusterError)) throw failure;
    const lookupFailure = nameResolver.describeFailure(server.host);
    if (lookupFailure !== undefined && failure.message.includes(lookupFailure))
      return { id, tcp: 'unresolved' };
    if (failure.message !== unreachableError(id).message) return { id, failure };
    return { id, tcp: await probeTcp(server) };
  }
}
