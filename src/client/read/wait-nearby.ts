import { system } from '../../common/platform/system.ts';
import type { QueryFields, QueryResult } from '../../machines/runtime/registry.ts';
import type { ClusterClient } from '../cluster-client.ts';
import { linkKey } from '../link-key.ts';
import { ignoreClusterError, type ReadOptions, sendQuery } from './query.ts';

const name = 'journal.awaitConsumers';
/** A follower checks the age of its data only as a wait begins, so a long one is split. */
const sliceMs = 1000;
/** A follower that has not ended a wait this long after its time is probably hung. */
const graceMs = 500;

/**
 * Waits for consumers at a follower that is nearer than the leader, with `bounded` reads. Returns
 * undefined if the leader must answer.
 */
export async function waitNearby(
  client: ClusterClient,
  request: QueryFields<typeof name>,
  { maxStalenessMs = 0, minIndex }: Pick<ReadOptions, 'maxStalenessMs' | 'minIndex'>,
): Promise<QueryResult<typeof name> | undefined> {
  const link = client[linkKey];
  // A client from another copy of this package has none.
  if (link === undefined) return undefined;
  const { calls, token } = link;
  const endsAtMs = system.now() + request.waitMs;
  let { consumers } = request;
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
