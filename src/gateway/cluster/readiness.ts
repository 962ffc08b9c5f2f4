import { RequestProblem } from '../../api/core/problem.ts';
import {
  addConditions,
  type ClusterView,
  fetchClusterView,
} from '../../client/cluster/cluster-view.ts';
import { buildGossipView, getElectionTimeoutMs } from '../../client/cluster/gossip-view.ts';
import { assessHealth, hasQuorum } from '../../client/cluster/health.ts';
import type { ServerAddress } from '../../client/connection/server-connection.ts';
import type { ServerDescription } from '../../client/connection/server-description.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { RouteContext } from '../http/context.ts';

type ReadyView = ClusterView & { readonly leader: string };

/**
 * A server stays ready for this many election timeouts after the leader's last heartbeat round. That
 * covers an election, during which a load balancer would otherwise lose all servers together.
 */
const leaderlessTimeoutsMax = 3;
const describeTimeoutMs = 1000;

/** Returns the body of `/readyz`, or throws its 503 error. */
export async function checkReadiness(context: RouteContext) {
  const { describeOwnServer, conditions } = context;
  const view =
    describeOwnServer === undefined
      ? await assessThroughAnyVoter(context)
      : assessServer(await describeOwnServer());
  const { health, reason, survives } = addConditions(view, conditions.list());
  return { status: 'ready', health, reason, survives, leader: view.leader } as const;
}

/** Throws unless the server is a member, has caught up and knows a leader. */
export function assessServer(description: ServerDescription): ReadyView {
  const { server, config, facts } = description;
  const member = config?.members.find(({ id }) => id === server);
  if (member === undefined) {
    const hint =
      `A new cluster starts once all its servers run. To join a running one, run "gossip-raft member add ${server}", ` +
      `or "gossip-raft member replace ${server}" if ${server} has lost its data directory.`;
    throw new RequestProblem('notMember', `${server} is not a member of the cluster`, hint);
  }
  if (member.directoryId === undefined) {
    const detail = `${server} was added to the cluster but has not joined yet`;
    throw new RequestProblem('notMember', detail, 'GET /v1/cluster shows the progress.');
  }
  if (facts[0]?.fact.role === 'fresh') {
    const detail = `the data directory of ${server} is not part of the cluster`;
    const hint = `If its old directory is lost, run "gossip-raft member replace ${server}".`;
    throw new RequestProblem('notMember', detail, hint);
  }
  const view = assessCluster(description);
  if (facts[0]?.fact.isReplaying) {
    const detail = `${server} is replaying the log, and has not caught up with the leader yet`;
    throw new RequestProblem('replaying', detail, 'Wait. GET /v1/cluster shows the progress.');
  }
  return view;
}

/** A standalone gateway receives no gossip, so it takes that of the first voter that knows a leader. */
async function assessThroughAnyVoter({ gatewayClient: client }: RouteContext): Promise<ReadyView> {
  const mayVote = ({ isNonVoter }: ServerAddress): boolean => isNonVoter !== true;
  const views = client.servers
    .filter(mayVote)
    .map(async ({ id }) => assessCluster(await client.describe(id, describeTimeoutMs)));
  // The full view gives slow servers more time, and says why servers are unreachable.
  return await Promise.any(views).catch(async () =>
    requireAvailable(withoutServices(await fetchClusterView(client, {}, mayVote))),
  );
}

/** Throws unless the `witness` knows a leader that can serve, or has only just lost it. */
function assessCluster(witness: ServerDescription): ReadyView {
  if (witness.upgradeOutage !== undefined) throw new ClusterError('level', witness.upgradeOutage);
  const view = withoutServices(buildGossipView(witness));
  const { seenAgeMs = Number.POSITIVE_INFINITY } = witness.facts[0]?.fact ?? {};
  const isLossBrief =
    !(view.leader !== undefined && hasQuorum(view.members)) &&
    seenAgeMs <= leaderlessTimeoutsMax * getElectionTimeoutMs(witness);
  if (!isLossBrief) return requireAvailable(view);
  const lastLeader = witness.telemetry?.leaders.at(-1)?.leader;
  return requireAvailable({ ...view, health: 'YELLOW', leader: lastLeader });
}

function requireAvailable(view: ClusterView): ReadyView {
  const { hasUpgradeOutage, health, leader, reason } = view;
  if (hasUpgradeOutage) throw new ClusterError('level', reason);
  if (health === 'RED' || leader === undefined) throw new ClusterError('noLeader', reason);
  return { ...view, leader };
}

/**
 * Leaves out the conditions of services. A failing application says nothing about a server, and its
 * name must not appear on a public route.
 */
function withoutServices(view: ClusterView): ClusterView {
  const { conditions = [], members, leader } = view;
  const others = conditions.filter(({ check }) => check !== 'services');
  if (others.length === conditions.length) return view;
  return addConditions({ ...view, ...assessHealth(members, leader), conditions: [] }, others);
}
