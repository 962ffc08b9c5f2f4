import type { ConsumerWait } from '../api/journal/fields.ts';
import type { ClusterClient } from '../client/cluster-client.ts';
import { linkKey } from '../client/link-key.ts';
import { ignoreClusterError, sendQuery } from '../client/read/query.ts';
import { isUnknownQuery } from '../client/read/select-entries.ts';
import { ClusterError, isAccessError } from '../common/errors/cluster-error.ts';
import { system } from '../common/platform/system.ts';
import { startTimeLimit } from '../common/platform/time-limit.ts';
import type { QueryFields, QueryResult } from '../machines/runtime/registry.ts';

const name = 'journal.awaitConsumers';
const consistency = 'lease';
/** A server that has not ended a wait this long after its time is probably hung. */
const graceMs = 500;
/** A follower checks the age of its data only as a wait begins, so a long one is split. */
const sliceMs = 1000;

/** A search for the leader allows only short attempts, so a wait goes to the one that it last found. */
const leaders = new WeakMap<ClusterClient, string>();

/** Returns the body of `POST /v1/consumers/wait`. `timeoutMs` does not include the wait. */
export async function waitForConsumers(
  client: ClusterClient,
  request: ConsumerWait,
  timeoutMs: number,
): Promise<QueryResult<typeof name>> {
  const endsAtMs = system.now() + request.waitMs;
  const answer =
    request.consistency === 'bounded' &&
    linkKey in client &&
    (await waitNearby(client, request, endsAtMs));
  if (answer) return answer;
  const waitMs = Math.max(0, Math.ceil(endsAtMs - system.now()));
  return await waitAtLeader(
    client,
    { consumers: request.consumers, waitMs: Math.min(request.waitMs, waitMs) },
    timeoutMs,
  );
}

/** Waits at a follower that is nearer than the leader. Returns undefined if the leader must answer. */
async function waitNearby(
  client: ClusterClient,
  { consumers: requested, maxStalenessMs = 0, minIndex }: ConsumerWait,
  endsAtMs: number,
): Promise<QueryResult<typeof name> | undefined> {
  const { calls, token } = client[linkKey];
  let consumers = requested as QueryFields<typeof name>['consumers'];
  for (let server = calls.findNearerThanLeader(); server; server = calls.findNearerThanLeader()) {
    const waitMs = Math.max(0, Math.min(sliceMs, Math.ceil(endsAtMs - system.now())));
    const attemptMs = waitMs + graceMs;
    const options = {
      consistency: 'bounded',
      server,
      minIndex,
      token,
      // A server counts the wait as part of the data's age.
      maxStalenessMs: maxStalenessMs + waitMs,
      standIn: { lagMaxMs: graceMs / 2, attemptMs },
    } as const;
    const read = await sendQuery(calls, name, { consumers, waitMs }, options, attemptMs).catch(
      ignoreClusterError,
    );
    const outcomes = read?.answer.consumers;
    // A follower may only lack the consumer's latest move.
    if (outcomes === undefined || outcomes.some(({ changed }) => changed)) return undefined;
    if (waitMs < sliceMs || outcomes.some(({ ready }) => ready)) return read?.answer;
    consumers = consumers.map((consumer, at) => ({
      ...consumer,
      from: outcomes[at]?.from ?? consumer.from,
    }));
  }
  return undefined;
}

async function waitAtLeader(
  client: ClusterClient,
  request: ConsumerWait,
  timeoutMs: number,
): Promise<QueryResult<typeof name>> {
  const { waitMs } = request;
  if (waitMs === 0) return await checkConsumers(client, request, timeoutMs);
  const timeLeftMs = startTimeLimit(timeoutMs);
  if (!leaders.has(client)) await checkConsumers(client, request, timeoutMs);
  const afterWaitMs = timeLeftMs();
  const server = leaders.get(client);
  try {
    return (await client.query(name, request, { consistency, server }, waitMs + graceMs)).answer;
  } catch (error) {
    if (!(error instanceof ClusterError) || isAccessError(error)) throw error;
    return await checkConsumers(client, request, afterWaitMs);
  }
}

/** Finds the leader, and queries it without waiting. */
async function checkConsumers(client: ClusterClient, request: ConsumerWait, timeoutMs: number) {
  try {
    const { answer, view } = await client.query(
      name,
      { ...request, waitMs: 0 },
      { consistency },
      timeoutMs,
    );
    leaders.set(client, view.server);
    return answer;
  } catch (error) {
    if (!isUnknownQuery(error)) throw error;
    throw new ClusterError('level', 'the leader cannot wait for consumers; upgrade all servers');
  }
}
