import { RequestProblem } from '../../api/core/problem.ts';
import type { ClusterView } from '../../client/cluster/cluster-view.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';

/**
 * Throws the 503 error for `/readyz` unless the cluster serves requests and `ownServer`, the server
 * that hosts this gateway (if any), is a member.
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
}
