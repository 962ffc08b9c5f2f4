import { getGossipTimeoutMs, isLargeCluster } from '../../consensus/state/topology.ts';
import type { NodeId } from '../../consensus/state/types.ts';
import type { HostContext } from '../../host/core/host-context.ts';
import type { Transport } from '../../transport/peer/transport.ts';

type Context = Pick<HostContext, 'host'> & { readonly transport: Transport };

/** Whether the leader is in contact with a member. */
export function isReachable({ transport, host }: Context, id: NodeId): boolean {
  const view = host.view();
  if (id === view.identity.id || transport.connectedPeers().includes(id)) return true;
  // In a large cluster, the leader has no link to a healthy non-voter.
  const memberCount = view.peers.length + 1;
  if (!isLargeCluster(memberCount)) return false;
  const timeoutMs = getGossipTimeoutMs(view.timings, memberCount);
  const { links } = view.describeLinks(host.now());
  return links.some(({ peer, factAgeMs }) => peer === id && factAgeMs <= timeoutMs);
}
