import { setTimeout as wait } from 'node:timers/promises';
import { formatAddress } from '../../common/addresses.ts';
import type { HostContext } from '../../host/core/host-context.ts';
import type { BrokenLink } from '../../transport/generated/gossipraft/BrokenLink.ts';
import { probeTcp } from '../../transport/grpc/tcp-probe.ts';
import { resolvePeerAddresses } from '../lifecycle/peer-addresses.ts';

const pollIntervalMs = 50;

/**
 * Returns the peers that answer none of this server's heartbeats for `timeoutMs`, each with the
 * result of a TCP probe. The wait keeps one late reply from being reported as a broken link.
 */
export async function findBrokenLinks(
  host: HostContext['host'],
  timeoutMs: number,
): Promise<BrokenLink[]> {
  const deadlineMs = performance.now() + timeoutMs;
  const links = resolvePeerAddresses(host.view()).map(async peer => {
    const isUp = (): boolean =>
      host
        .view()
        .describeLinks(host.now())
        .links.some(link => link.peer === peer.id && link.isUp);
    if (isUp()) return [];
    const tcp = await probeTcp(peer, timeoutMs);
    while (!isUp() && performance.now() < deadlineMs) await wait(pollIntervalMs);
    return isUp() ? [] : [{ peer: peer.id, address: formatAddress(peer), tcp }];
  });
  return (await Promise.all(links)).flat();
}
