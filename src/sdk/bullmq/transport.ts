import {
  type EventPage,
  type EventPoll,
  fetchWaitHeader,
  type WaitedFetch,
} from '../../api/bullmq/requests.ts';
import { routeRequest } from '../../api/calls/route-request.ts';
import { AbortScope } from '../../common/platform/abort.ts';
import type { Attempt, Endpoints } from '../session/attempt.ts';
import { GatewayPool } from '../session/gateway-pool.ts';

export type WaitingFetch = {
  readonly call: string;
  /** The cursor of the worker's last fetch. */
  readonly after: number;
  readonly interrupted: AbortSignal;
};

/** Makes single attempts. Each call is the JSON text of an operation or a query. */
export type BullTransport = Endpoints & {
  /** Applies the operations as one transaction. */
  write(calls: readonly string[], attempt: Attempt): Promise<readonly object[]>;
  read(calls: readonly string[], attempt: Attempt): Promise<readonly object[]>;
  poll(poll: EventPoll, attempt: Attempt): Promise<EventPage>;
  /**
   * Sends a fetch once a job may be ready, or after `attempt.waitMs`. Without that time, it returns
   * what an earlier attempt has claimed. `interrupted` ends the wait, and loses no claimed job.
   */
  fetchWhenReady(fetch: WaitingFetch, attempt: Attempt): Promise<WaitedFetch>;
};

/** The retry of a long poll is short, so that its caller soon learns that the cluster is back. */
export const retryWaitMs = 100;

/** A gateway that finds no leader in this time says so, and the next request goes to another. */
const deadlineMaxMs = 5000;

export class HttpBullTransport extends GatewayPool implements BullTransport {
  write(calls: readonly string[], attempt: Attempt): Promise<readonly object[]> {
    return this.#call('write', `{"operations":[${calls.join()}]}`, attempt);
  }

  read(calls: readonly string[], attempt: Attempt): Promise<readonly object[]> {
    return this.#call('read', `{"queries":[${calls.join()}]}`, attempt);
  }

  poll(poll: EventPoll, attempt: Attempt): Promise<EventPage> {
    const request = routeRequest('POST /v1/bullmq/events', { body: poll, expects: 'isCompacted' });
    return this.request(request, { ...attempt, waitMs: poll.waitMs });
  }

  async fetchWhenReady(
    { call, after, interrupted }: WaitingFetch,
    attempt: Attempt,
  ): Promise<WaitedFetch> {
    const send = (waitMs: number, signal: AbortSignal): Promise<WaitedFetch> => {
      const text = `{"operations":[${call}]}`;
      const request = routeRequest('POST /v1/bullmq/write', { text, expects: 'outcomes' });
      const headers = { [fetchWaitHeader]: `${after},${waitMs}` };
      const response = this.request(
        { ...request, headers, deadlineMaxMs },
        { ...attempt, waitMs, signal },
      );
      return response as Promise<WaitedFetch>;
    };
    const scope = new AbortScope(attempt.signal, interrupted);
    try {
      if (attempt.waitMs) return await send(attempt.waitMs, scope.signal);
    } catch (error) {
      if (!interrupted.aborted) throw error;
    } finally {
      scope.detach();
    }
    return await send(0, attempt.signal);
  }

  /** Reads go to the leader's gateway too, because the leader serves them. */
  async #call(kind: 'write' | 'read', text: string, attempt: Attempt): Promise<readonly object[]> {
    const request = routeRequest(`POST /v1/bullmq/${kind}`, { text, expects: 'outcomes' });
    const response = this.request(
      { ...request, deadlineMaxMs },
      { ...attempt, prefersLeader: true },
    );
    return (await response).outcomes as object[];
  }
}
