import { RequestProblem } from '../../api/core/problem.ts';
import { extractRawMember } from '../../api/core/raw-json.ts';
import { parseNewJobs } from '../../api/jobs/new-jobs.ts';
import { clusterGroup } from '../../api/routes/cluster.ts';
import { jobsGroup } from '../../api/routes/jobs.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { formatAddress } from '../../common/addresses.ts';
import { runToEnd } from '../../common/steps.ts';
import { confirmAccess } from '../http/access.ts';
import type { RouteContext } from '../http/context.ts';
import { type Route, route } from '../http/route.ts';
import { addJobs } from './add-jobs.ts';

/* `/submit` accepts a command with an ID at any server and stores it as a job. */

const submitQueueName = 'submitted';

/** Throws `notLeader` with the leader's address unless the server in this process is the leader. */
async function requireLeader(context: RouteContext, timeoutMs: number): Promise<void> {
  await confirmAccess(context, caller => caller.authorize('authenticated', timeoutMs));
  const { gatewayClient: client, ownServer } = context;
  const leader = await findLeader(client, ownServer, timeoutMs);
  if (leader !== undefined && leader === ownServer) return;
  const leaderUrl =
    leader === undefined ? undefined : await findGatewayUrl(client, leader, timeoutMs);
  const detail =
    leader === undefined ? 'no leader is known' : `the leader is ${leader} at ${leaderUrl}`;
  const hint = 'Send the request to the leader, or omit X-No-Forward to have it forwarded.';
  throw new RequestProblem('notLeader', `Not a leader; ${detail}`, hint, {
    ...(leader === undefined ? {} : { leader }),
    ...(leaderUrl === undefined ? {} : { leader_address: leaderUrl }),
  });
}

/**
 * Returns the leader as known to the server in this process. A standalone gateway asks its cluster
 * client instead.
 */
async function findLeader(
  client: ClusterClient,
  ownServer: string | undefined,
  timeoutMs: number,
): Promise<string | undefined> {
  if (ownServer === undefined) return client.leader;
  return (await client.describe(ownServer, timeoutMs)).leader;
}

/** Returns the URL of a server's embedded gateway, or its RPC address if it has none. */
async function findGatewayUrl(
  client: ClusterClient,
  server: string,
  timeoutMs: number,
): Promise<string | undefined> {
  const description = await client.describe(server, timeoutMs).catch(() => undefined);
  const gateway = description?.callers.find(caller => caller.door?.server === server)?.door;
  const address = client.servers.find(({ id }) => id === server);
  return gateway?.url ?? (address && formatAddress(address));
}

export const submitRoutes: readonly Route[] = [
  route(jobsGroup, 'POST /submit', async (ctx, context, { headers, body, bytes, ...options }) => {
    if (headers['X-No-Forward'] === true) await requireLeader(context, options.deadlineMs);
    const job = { queue: submitQueueName, id: String(body.id), payload: body.command };
    const jobs = runToEnd(
      parseNewJobs(
        [job],
        () => limit => extractRawMember(bytes, 'command', { ...limit, fieldName: '"command"' }),
        { isSingle: true },
      ),
    );
    const { added, ...commitInfo } = await addJobs(ctx, context, { jobs, isSingle: true }, options);
    ctx.body = { ...(added[0] as (typeof added)[number]), ...commitInfo };
  }),
  // Reports the responding server and the current leader.
  route(clusterGroup, 'GET /hello', async (ctx, { gatewayClient, ownServer }, { deadlineMs }) => {
    const server = ownServer ?? null;
    const leader = (await findLeader(gatewayClient, ownServer, deadlineMs)) ?? null;
    ctx.body = { msg: `Hello from ${ownServer ?? 'the client server'}`, server, leader };
  }),
];
