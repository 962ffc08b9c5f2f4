import { toDetailedStatusBody, toStatusBody } from '../../api/cluster/status-body.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { clusterGroup } from '../../api/routes/cluster.ts';
import { addConditions, fetchClusterView } from '../../client/cluster/cluster-view.ts';
import type { GossipEntry } from '../../consensus/state/types.ts';
import { type Route, route } from '../http/route.ts';
import { shareReport, statusRunsMax } from './shared-report.ts';

const fetchStatus = shareReport(statusRunsMax, async ({ client, conditions }) =>
  addConditions(await fetchClusterView(client), conditions.list()),
);

/** Cluster status, the gossip map and leadership transfer. */
export const clusterRoutes: readonly Route[] = [
  route(clusterGroup, 'GET /v1/cluster', async (ctx, context, { query }) => {
    const view = await fetchStatus(context);
    ctx.body = query.details ? toDetailedStatusBody(view, context) : toStatusBody(view, context);
  }),
  route(clusterGroup, 'GET /v1/gossip', async (ctx, { client }, { query, deadlineMs }) => {
    const { server } = query;
    if (server === undefined || server === '') {
      const knownIds = client.servers.map(({ id }) => id).join(', ');
      const hint = `Specify one of ${knownIds}: /v1/gossip?server=${client.servers[0]?.id}`;
      throw new RequestProblem('badParameter', 'the parameter "server" is missing', hint);
    }
    const { facts, leader, connectedPeers } = await client.describe(server, deadlineMs);
    ctx.body = {
      server,
      leader: leader ?? null,
      connected_peers: connectedPeers,
      facts: facts.map(toFactBody),
    };
  }),
  // Transfers leadership to the given server, or to the best candidate if none is given.
  route(clusterGroup, 'POST /v1/leader/transfer', async (ctx, { client }, { body, deadlineMs }) => {
    const startedAt = Date.now();
    const leader = await client.transferLeadership(body.to, deadlineMs);
    ctx.body = { leader, took_ms: Date.now() - startedAt };
  }),
];

function toFactBody({ fact, ageMs }: GossipEntry) {
  return {
    owner: fact.owner,
    incarnation: fact.incarnation,
    version: fact.sequence,
    age_ms: Math.round(ageMs),
    role: fact.role,
    term: fact.term,
    leader: fact.leader ?? null,
    vote: fact.vote ?? null,
    seen_round: fact.seen,
    last: fact.last,
    durable: fact.durable,
    commit: fact.commit,
    applied_index: fact.applied,
    sync_source: fact.source ?? null,
    path_length: fact.depth,
    pullers: fact.pullerCount,
    disk_stalled: fact.isDiskStalled,
  };
}
