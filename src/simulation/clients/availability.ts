import type { NodeId } from '../../common/types.ts';
import { compareConfigIds } from '../../consensus/state/position.ts';
import { getVoters, isMembershipStable, quorumSize } from '../../consensus/state/quorum.ts';
import type { Environment } from '../cluster/environment.ts';
import type { SimulatedServer } from '../cluster/server.ts';
import { getLeaseMaxMs } from '../core/options.ts';

/** A failure is noticed, an election may be split once, and the new leader commits its backlog. */
const failoverTimeouts = 8;
/** The client's own time limits for a dead server do not depend on the cluster's timing. */
const clientAllowanceMs = 4000;

/**
 * Returns the time within which a client with a path to a majority must be served. It depends on how
 * slow the servers are now. It ignores their own estimates, which may still reflect the past.
 */
export function getServiceBoundMs(
  servers: readonly SimulatedServer[],
  { options }: Environment,
): number {
  const neededMs = servers.map(
    ({ slowness: { stepMs, syncMs, applyMs } }) =>
      options.timings.electionTimeoutMs + 5 * syncMs + 20 * (servers.length * stepMs + applyMs),
  );
  // A new leader commits nothing until its predecessor's lease has ended on the slowest clock.
  const leaseWaitMs = getLeaseMaxMs(options) * (1 + options.timings.clockDriftMax) ** 2;
  return Math.ceil(failoverTimeouts * Math.max(...neededMs) + leaseWaitMs + clientAllowanceMs);
}

/**
 * Whether a majority of the voters is running, and reachable from the client and from each other. It
 * finds such a majority if the faults of the links have a server in common.
 */
export function hasPathToMajority(
  client: NodeId,
  servers: readonly SimulatedServer[],
  { network }: Environment,
): boolean {
  const [config] = servers
    .flatMap(({ replica }) => replica?.config ?? [])
    .sort((a, b) => compareConfigIds(b.id, a.id));
  if (config === undefined || !isMembershipStable(config)) return false;
  const voters = getVoters(config);
  const candidates = servers.filter(
    ({ id, directoryId, process, isPaused, hasLostData }) =>
      voters.some(voter => voter.id === id && voter.directoryId === directoryId) &&
      process !== undefined &&
      !isPaused &&
      !hasLostData &&
      network.canDial(client, id) &&
      network.canClientWrite(id),
  );
  return [undefined, ...candidates].some(excluded => {
    const group = candidates.filter(server => server !== excluded);
    return (
      group.length >= quorumSize(voters.length) &&
      group.every(from => group.every(to => from === to || network.canDial(from.id, to.id)))
    );
  });
}
