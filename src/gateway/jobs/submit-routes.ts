import { z } from 'zod';
import { booleanParam } from '../../api/core/fields.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { extractRawMember } from '../../api/core/raw-json.ts';
import { anyJsonSchema, boundedNameSchema } from '../../api/jobs/job-fields.ts';
import { parseNewJobs } from '../../api/jobs/new-jobs.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { formatAddress } from '../../common/addresses.ts';
import { runToEnd } from '../../common/steps.ts';
import { customIdMaxBytes } from '../../machines/jobs/job.ts';
import { confirmAccess } from '../http/access.ts';
import type { GatewayContext } from '../http/context.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { addJobs } from './add-jobs.ts';

/* `/submit` accepts a command with an ID at any server and stores it as a job. */

const submitQueueName = 'submitted';
const commandIdSchema = z.union([z.int().min(0), boundedNameSchema(customIdMaxBytes)], {
  error: `expected a non-negative integer, or a string of 1 to ${customIdMaxBytes} bytes`,
});
const commandSchema = anyJsonSchema.refine(value => value !== undefined, {
  error: 'expected any JSON value',
});

const submitRoute = route({
  method: 'post',
  path: '/submit',
  permission: 'queues:submit',
  headers: z.strictObject({ 'X-No-Forward': booleanParam().optional() }),
  body: jsonBody(
    z.strictObject({ id: commandIdSchema, command: commandSchema }),
    '{"id":1,"command":"SET x 1"}',
    {
      isLarge: true,
    },
  ),
  isWrite: true,
  retryHint: 'The request is safe to retry: commands are deduplicated by ID.',
  async handle(ctx, context, { headers, body, bytes, ...options }) {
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
    ctx.body = { ...added[0], ...commitInfo };
  },
});

/** Throws `notLeader` with the leader's address unless the server in this process is the leader. */
async function requireLeader(context: GatewayContext, timeoutMs: number): Promise<void> {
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

/** Reports the responding server and the current leader. */
const helloRoute = route({
  method: 'get',
  path: '/hello',
  permission: 'authenticated',
  async handle(ctx, { gatewayClient, ownServer }, { deadlineMs }) {
    const server = ownServer ?? null;
    const leader = (await findLeader(gatewayClient, ownServer, deadlineMs)) ?? null;
    ctx.body = { msg: `Hello from ${ownServer ?? 'the client server'}`, server, leader };
  },
});

export const submitRoutes: readonly Route[] = [submitRoute, helloRoute];
