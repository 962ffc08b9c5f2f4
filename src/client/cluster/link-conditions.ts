import {
  type ActiveCondition,
  type ConditionReport,
  toActiveCondition,
} from '../../common/conditions/condition.ts';
import type { ClusterClient } from '../cluster-client.ts';
import type { ServerDescription } from '../connection/server-description.ts';
import { linkKey } from '../link-key.ts';
import type { MemberView } from './member-view.ts';

/** Names the voters that follow the leader only through another server. */
export const listBrokenLinks = (
  members: readonly MemberView[],
  leader: string | undefined,
): ActiveCondition[] =>
  members.flatMap(({ id, standing, isFollowing, fact, telemetry }) => {
    const link = telemetry?.links.find(({ peer }) => peer === leader);
    const source = fact?.source ?? leader;
    if (link === undefined || link.isUp || link.isUnprobed) return [];
    // Old gossip suggests that the server has lost its other links too.
    if (link.factAgeMs > (fact?.timing.electionTimeoutMs ?? 0) / 2) return [];
    if (standing !== 'voter' || !isFollowing || source === leader) return [];
    const cause = `${id} cannot reach the leader ${leader}, and follows it through ${source}`;
    const servers = id < link.peer ? [id, link.peer] : [link.peer, id];
    return toActiveCondition({ code: 'linkDown', servers, cause, isAdvisory: false });
  });

/** Names the servers that a client reaches only through others. */
export const listRelayedServers = (client: ClusterClient): ConditionReport[] =>
  (client[linkKey]?.directory.connections ?? [])
    .filter(({ path }) => path.relays.length > 0)
    .map(({ id, path }) => ({
      code: 'unreachableFromHere',
      servers: [id],
      cause: `${id} cannot be reached directly from here, so requests go through ${path.relays.map(relay => relay.id).join(', ')}`,
    }));

/** If the leader that others follow has not responded, looks for a path to it, and returns its ID. */
export async function findSilentLeader(
  client: ClusterClient,
  responses: readonly (ServerDescription | undefined)[],
): Promise<string | undefined> {
  const leaders = responses.flatMap(response => response?.leader ?? []);
  if (leaders.length === 0 || responses.some(response => leaders.includes(response?.server ?? '')))
    return undefined;
  const finder = client[linkKey]?.finder;
  // The first search starts to probe other paths, and a later one sees the result.
  for (let searchCount = 0; finder !== undefined && searchCount < 3; searchCount += 1) {
    await finder.find();
    if (finder.leader !== undefined) return leaders.find(id => id === finder.leader);
  }
  return undefined;
}
