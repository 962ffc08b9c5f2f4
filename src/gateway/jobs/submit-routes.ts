import { z } from 'zod';
import { flag } from '../../api/core/fields.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { writtenMember } from '../../api/core/raw-json.ts';
import { anyJson, nameUpTo } from '../../api/jobs/job-fields.ts';
import { newJobsOf } from '../../api/jobs/new-jobs.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { formatAddress } from '../../common/addresses.ts';
import { ownIdMaxBytes } from '../../machines/jobs/job.ts';
import type { GatewayContext } from '../http/context.ts';
import { jsonBody } from '../http/request/bodies.ts';
import { type Route, route } from '../http/route.ts';
import { addJobs } from './add-jobs.ts';

/* `/submit` accepts a command with an ID at any server and stores it as a job. */

const submittedQueue = 'submitted';
const id = z.union([z.int().min(0), nameUpTo(ownIdMaxBytes)], {
  error: `expected a non-negative integer, or a string of 1 to ${ownIdMaxBytes} bytes`,
});
const command = anyJson.refine(value => value !== undefined, { error: 'expected any JSON value' });

const submit = route({
  method: 'post',
  path: '/submit',
  headers: z.strictObject({ 'X-No-Forward': flag().optional() }),
  body: jsonBody(z.strictObject({ id, command }), '{"id":1,"command":"SET x 1"}', {
    isLarge: true,
  }),
  isWrite: true,
  ifUnknown: 'The request is safe to retry: commands are deduplicated by ID.',
  async answer(ctx, context, { headers, body, bytes, ...sending }) {
    if (headers['X-No-Forward'] === true) await demandLeader(context, sending.deadlineMs);
    const job = { queue: submittedQueue, id: String(body.id), payload: body.command };
    const jobs = newJobsOf(
      [job],
      () => limit => writtenMember(bytes, 'command', { ...limit, place: '"command"' }),
      { isOne: true },
    );
    const { added, ...where } = await addJobs(ctx, context, { jobs, isOne: true }, sending);
    ctx.body = { ...added[0], ...where };
  },
});

/** Throws `notLeader` with the leader's address unless the server in this process is the leader. */
async function demandLeader(context: GatewayContext, timeoutMs: number): Promise<void> {
  const { client, ownServer } = context;
  const leader = await leaderOf(client, ownServer, timeoutMs);
  if (leader !== undefined && leader === ownServer) return;
  const door = leader === undefined ? undefined : await doorOf(client, leader, timeoutMs);
  const detail = leader === undefined ? 'no leader is known' : `the leader is ${leader} at ${door}`;
  const hint = 'Send the request to the leader, or omit X-No-Forward to have it forwarded.';
  throw new RequestProblem('notLeader', `Not a leader; ${detail}`, hint, {
    ...(leader === undefined ? {} : { leader }),
    ...(door === undefined ? {} : { leader_address: door }),
  });
}

/** Returns the leader known to the local server, or to the client in a standalone gateway. */
async function leaderOf(
  client: ClusterClient,
  ownServer: string | undefined,
  timeoutMs: number,
): Promise<string | undefined> {
  if (ownServer === undefined) return client.leader;
  return (await client.describe(ownServer, timeoutMs)).leader;
}

/** Returns the URL of a server's embedded gateway, or its RPC address if it has none. */
async function doorOf(
  client: ClusterClient,
  server: string,
  timeoutMs: number,
): Promise<string | undefined> {
  const known = await client.describe(server, timeoutMs).catch(() => undefined);
  const door = known?.callers.find(caller => caller.door?.server === server)?.door;
  const place = client.servers.find(({ id }) => id === server);
  return door?.url ?? (place && formatAddress(place));
}

/** Reports the responding server and the current leader. */
const hello = route({
  method: 'get',
  path: '/hello',
  async answer(ctx, { client, ownServer }, { deadlineMs }) {
    const server = ownServer ?? null;
    const leader = (await leaderOf(client, ownServer, deadlineMs)) ?? null;
    ctx.body = { msg: `Hello from ${ownServer ?? 'the client server'}`, server, leader };
  },
});

export const submitRoutes: readonly Route[] = [submit, hello];
