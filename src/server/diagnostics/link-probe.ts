import { setTimeout as wait } from 'node:timers/promises';
import { formatAddress } from '../../common/addresses.ts';
import { baseFanOut } from '../../consensus/state/topology.ts';
import type { Member, NodeId } from '../../consensus/state/types.ts';
import type { HostContext } from '../../host/core/host-context.ts';
import type { Diagnostics } from '../../transport/generated/gossipraft/Diagnostics.ts';
import { probeTcp } from '../../transport/grpc/tcp-probe.ts';
import { resolvePeerAddresses } from '../lifecycle/peer-addresses.ts';

const pollIntervalMs = 50;

/**
 * Checks the links that this server uses and a sample of its others. A link is broken if no
 * heartbeat is answered for `timeoutMs`. The wait keeps one late reply from being reported.
 */
export async function checkLinks(
  host: HostContext['host'],
  timeoutMs: number,
): Promise<Pick<Diagnostics, 'checkedPeers' | 'brokenLinks'>> {
  const view = host.view();
  const readLinks = () => view.describeLinks(host.now()).links;
  const sample = samplePeers(view.identity.id, view.peers, view.config?.members ?? []);
  const probedPeers = readLinks().flatMap(({ peer, isProbed }) => (isProbed ? [peer] : []));
  const peers = resolvePeerAddresses(view).filter(
    ({ id }) => sample.has(id) || probedPeers.includes(id),
  );
  let silentPeers = peers;
  const waitForReplies = async (durationMs: number): Promise<void> => {
    const deadlineMs = performance.now() + durationMs;
    for (;;) {
      const upPeers = readLinks().flatMap(({ peer, isUp }) => (isUp ? [peer] : []));
      silentPeers = silentPeers.filter(({ id }) => !upPeers.includes(id));
      if (silentPeers.length === 0 || performance.now() >= deadlineMs) return;
      await wait(pollIntervalMs);
    }
  };
  const probeSilentPeers = (): void => {
    for (const { id } of silentPeers) host.dispatch({ type: 'probe', peer: id });
  };
  await waitForReplies(0);
  probeSilentPeers();
  // Most links are only unused and open within this time, which saves their TCP probes.
  await waitForReplies(timeoutMs / 4);
  probeSilentPeers();
  const remainingMs = (3 * timeoutMs) / 4;
  const tcpResults = new Map(silentPeers.map(peer => [peer, probeTcp(peer, remainingMs)]));
  await waitForReplies(remainingMs);
  const brokenLinks = silentPeers.map(async peer => ({
    peer: peer.id,
    address: formatAddress(peer),
    tcp: (await tcpResults.get(peer)) ?? '',
  }));
  return { checkedPeers: peers.map(({ id }) => id), brokenLinks: await Promise.all(brokenLinks) };
}

/**
 * Returns the next four peers in a ring of all servers and, for a voter, in a ring of the voters.
 * Each server is thus checked from four others, and up to five voters check all their links.
 */
export function samplePeers(
  self: NodeId,
  peers: readonly NodeId[],
  members: readonly Pick<Member, 'id' | 'isVoter'>[],
): ReadonlySet<NodeId> {
  const listSuccessors = (ids: readonly NodeId[]): NodeId[] => {
    const sortedIds = ids.toSorted((a, b) => (a < b ? -1 : 1));
    const ring = [...sortedIds.filter(id => id > self), ...sortedIds.filter(id => id < self)];
    return ring.slice(0, baseFanOut);
  };
  const voters = members.filter(({ isVoter }) => isVoter).map(({ id }) => id);
  return new Set([
    ...listSuccessors(peers),
    ...listSuccessors(voters.includes(self) ? voters : []),
  ]);
}
