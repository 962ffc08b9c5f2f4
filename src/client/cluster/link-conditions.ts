import {
  type ActiveCondition,
  type ConditionReport,
  toActiveCondition,
} from '../../common/conditions/condition.ts';
import type { ServerDirectory } from '../connection/server-directory.ts';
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

/** Names the servers that a gateway reaches only through others. */
export const listRelayedServers = ({ connections }: ServerDirectory): ConditionReport[] =>
  connections
    .filter(({ path }) => path.relays.length > 0)
    .map(({ id, path }) => ({
      code: 'unreachableFromHere',
      servers: [id],
      cause: `this gateway cannot reach ${id}, and sends its requests through ${path.relays.map(relay => relay.id).join(', ')}`,
    }));
