import { compareConfigIds } from '../state/position.ts';
import { memberOf } from '../state/quorum.ts';
import type { Replica } from '../state/replica.ts';
import { type Turn, tell } from '../state/step-context.ts';
import type { Config, ConfigId, NodeId, Term } from '../state/types.ts';

/* Decides which cluster a fresh server may join. */

/** The ID of a cluster's first configuration. */
export const foundingId: ConfigId = { term: 0 as Term, version: 1 };

/** Returns the server that bootstraps the cluster: the one with the lowest ID. */
export const founderOf = (servers: readonly NodeId[]): NodeId | undefined =>
  [...servers].sort((a, b) => (a < b ? -1 : 1))[0];

/**
 * Whether a fresh server may join the configuration, which must list its data directory.
 *
 * A first configuration sent by the bootstrap server must come from the directory that we accepted.
 * That server may have been wiped since, which would allow two first configurations. Any other
 * sender has already joined, so no second bootstrap is possible.
 */
export function mayJoin(replica: Replica, turn: Turn, config: Config, from: NodeId): boolean {
  const { id, directoryId } = replica.identity;
  const own = memberOf(config, id);
  // We already reported waiting under this configuration or a newer one, so it is obsolete.
  if (compareConfigIds(config.id, replica.newcomer.awaitedIn) <= 0) return false;
  if (own === undefined) {
    waitToBeAdded(replica, turn, from);
    return false;
  }
  if (own.directoryId === undefined) {
    replica.newcomer.isWaitingTold = true;
    replica.newcomer.awaitedIn = config.id;
    replica.newcomer.awaitedBy = config.clusterId;
    return false;
  }
  if (own.directoryId !== directoryId) {
    if (!replica.newcomer.isForeignTold) tell(turn, { type: 'foreignDirectory' });
    replica.newcomer.isForeignTold = true;
    return false;
  }
  if (compareConfigIds(config.id, foundingId) > 0) return true;
  const founder = founderOf(config.members.map(member => member.id));
  if (founder === undefined || from !== founder || replica.newcomer.sponsor === undefined)
    return true;
  return memberOf(config, founder)?.directoryId === replica.newcomer.sponsor;
}

/** Records that a cluster exists which does not include this server yet. */
export function waitToBeAdded(replica: Replica, turn: Turn, by: NodeId): void {
  if (!replica.newcomer.isWaitingTold) tell(turn, { type: 'waitingToBeAdded', by });
  replica.newcomer.isWaitingTold = true;
}
