import { RequestProblem } from '../../api/core/problem.ts';
import { clusterGroup } from '../../api/routes/cluster.ts';
import { type ClusterView, fetchClusterView } from '../../client/cluster/cluster-view.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import {
  type PutChange,
  planAddition,
  planReplacement,
  planVoting,
  withForce,
} from '../../client/write/change-members.ts';
import { encodeAddress } from '../../common/addresses.ts';
import type { DirectoryId, MemberChange, NodeId } from '../../common/types.ts';
import type { Member } from '../../consensus/state/types.ts';
import type { RouteContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import { type Route, route } from '../http/route.ts';

/**
 * Membership changes. The routes respond once a majority has accepted the change; `/v1/cluster`
 * shows its progress.
 */
export const memberRoutes: readonly Route[] = [
  route(
    clusterGroup,
    'PUT /v1/members/{id}',
    async (ctx, context, { params: { id }, body: { address, voter, force }, deadlineMs }) => {
      const deadline = Date.now() + deadlineMs;
      const { client, nodes } = context;
      const changes =
        address === undefined
          ? planVoting((await client.member(id, deadlineMs)).id, voter)
          : await planAddition(
              withForce({ type: 'put', id, address }, force),
              voter,
              nodes[id],
              () => client.currentConfig(deadlineMs),
            );
      await submitChanges(ctx, context, id, changes, deadline);
    },
  ),
  route(
    clusterGroup,
    'DELETE /v1/members/{id}',
    async (ctx, context, { params: { id }, query: { force }, deadlineMs }) => {
      const deadline = Date.now() + deadlineMs;
      await context.client.member(id, deadlineMs);
      await submitChanges(ctx, context, id, [withForce({ type: 'remove', id }, force)], deadline);
    },
  ),
  route(
    clusterGroup,
    'POST /v1/members/{id}/replace',
    async (ctx, context, { params: { id }, body, deadlineMs }) => {
      const deadline = Date.now() + deadlineMs;
      const { with: other, address, force } = body;
      const member = await context.client.member(id, deadlineMs);
      const changes =
        other === undefined
          ? await planDirectoryReset(context.client, member, force)
          : await planServerReplacement(context, member, { id: other, address, force }, deadlineMs);
      await submitChanges(ctx, context, id, changes, deadline);
    },
  ),
];

/**
 * Returns the changes that replace a member with another server. A voter leaves once its
 * replacement votes.
 */
async function planServerReplacement(
  context: RouteContext,
  member: Member,
  replacement: {
    readonly id: NodeId;
    readonly address: string | undefined;
    readonly force: boolean;
  },
  deadlineMs: number,
): Promise<readonly MemberChange[]> {
  const { id } = member;
  const putChange = toPutChange(context, id, replacement.id, replacement.address);
  const config = await context.client.currentConfig(deadlineMs);
  const plan = planReplacement(config, member, withForce(putChange, replacement.force));
  if (typeof plan !== 'string') return plan;
  const hint = `Specify a new server, or remove ${id} with DELETE /v1/members/${id}.`;
  throw new RequestProblem('alreadyMember', plan, hint);
}

function toPutChange(
  { nodes }: RouteContext,
  id: NodeId,
  replacementId: NodeId,
  address: string | undefined,
): PutChange {
  const configuredNode = nodes[replacementId];
  const resolvedAddress =
    address ?? (configuredNode === undefined ? undefined : encodeAddress(configuredNode));
  if (resolvedAddress !== undefined && replacementId !== id)
    return { type: 'put', id: replacementId, address: resolvedAddress };
  const detail =
    replacementId === id
      ? `"with" is "${id}", but a server cannot replace itself`
      : `"address" is missing, and server "${replacementId}" is not in the gateway's configuration`;
  const hint = 'Specify another server and its address: {"with":"n4","address":"localhost:50055"}.';
  throw new RequestProblem('wrongShape', detail, hint);
}

/** Returns the change that lets a member rejoin with an empty data directory. */
async function planDirectoryReset(
  client: ClusterClient,
  { id, directoryId }: Member,
  force: boolean,
): Promise<readonly MemberChange[]> {
  // A member with no registered directory can already join with any directory.
  if (directoryId === undefined) return [];
  if (!force && isDirectoryInUse(await fetchClusterView(client), id, directoryId)) {
    const detail = `${id} is still running with the data directory to be replaced`;
    const hint = `Stop ${id} first, or send {"force":true} to abandon the data in that directory.`;
    throw new RequestProblem('stillThere', detail, hint);
  }
  return [{ type: 'replace', id, directoryId }];
}

/**
 * Checks whether the member is still running with this directory. The leader's view counts too,
 * because the gateway may be partitioned from the member. If no leader responds, the other servers'
 * gossip counts instead.
 */
export function isDirectoryInUse(
  { members, leader, gossipTimeoutMs = 0 }: ClusterView,
  id: NodeId,
  directoryId: DirectoryId,
): boolean {
  const status = members.find(member => member.id === id);
  if (status?.fact?.directoryId !== directoryId) return false;
  if (status.reachable) return true;
  return leader === undefined ? status.ageMs <= gossipTimeoutMs : status.isFollowing;
}

async function submitChanges(
  ctx: Exchange,
  { client }: RouteContext,
  id: NodeId,
  changes: readonly MemberChange[],
  deadline: number,
): Promise<void> {
  if (changes.length > 0) {
    await client.changeMembers(changes, Math.max(1, deadline - Date.now()));
  }
  ctx.status = 202;
  ctx.body = { member: id, accepted: true, progress: '/v1/cluster' };
}
