import { RequestProblem } from '../../api/core/problem.ts';
import { addConditions, type ClusterView } from '../../client/cluster/cluster-view.ts';
import { assessHealth } from '../../client/cluster/health.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';

/**
 * Throws the 503 error for `/readyz` unless the cluster serves requests and `ownServer`, the server
 * that hosts this gateway (if any), is a member and is not replaying.
 */
export function assertReady(view: ClusterView, ownServer: string | undefined): void {
  if (view.hasUpgradeOutage) throw new ClusterError('level', view.reason);
  if (view.health === 'RED') throw new ClusterError('noLeader', view.reason);
  if (ownServer === undefined) return;
  const localMember = view.members.find(({ id }) => id === ownServer);
  if (localMember === undefined || localMember.standing === 'outside') {
    const detail = `${ownServer} is not a member of the cluster`;
    throw new RequestProblem('notMember', detail, `Run "gossip-raft member add ${ownServer}".`);
  }
  if (localMember.standing === 'awaited') {
    const detail = `${ownServer} was added to the cluster but has not joined yet`;
    throw new RequestProblem('notMember', detail, 'GET /v1/cluster shows the progress.');
  }
  if (localMember.fact?.role === 'fresh') {
    const detail = `the data directory of ${ownServer} is not part of the cluster`;
    const hint = `If its old directory is lost, run "gossip-raft member replace ${ownServer}".`;
    throw new RequestProblem('notMember', detail, hint);
  }
  if (localMember.fact?.isReplaying) {
    const detail = `${ownServer} is replaying the log, and has not caught up with the leader yet`;
    throw new RequestProblem('replaying', detail, 'Wait. GET /v1/cluster shows the progress.');
  }
}

/**
 * Leaves out the conditions of services. A failing application says nothing about a server, and its
 * name must not appear on a public route.
 */
export function withoutServices(view: ClusterView): ClusterView {
  const { conditions = [], members, leader } = view;
  const others = conditions.filter(({ check }) => check !== 'services');
  if (others.length === conditions.length) return view;
  return addConditions({ ...view, ...assessHealth(members, leader), conditions: [] }, others);
}
