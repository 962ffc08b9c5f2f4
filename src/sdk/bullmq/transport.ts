import type { EventPage, EventPoll } from '../../api/bullmq/requests.ts';
import { routeRequest } from '../../api/calls/route-request.ts';
import type { Attempt, Endpoints } from '../session/attempt.ts';
import { GatewayPool } from '../session/gateway-pool.ts';

/** Makes single attempts. Each call is the JSON text of an operation or a query. */
export type BullTransport = Endpoints & {
  /** Applies the operations as one transaction. */
  write(calls: readonly string[], attempt: Attempt): Promise<readonly object[]>;
  read(calls: readonly string[], attempt: Attempt): Promise<readonly object[]>;
  poll(poll: EventPoll, attempt: Attempt): Promise<EventPage>;
};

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

  async #call(kind: 'write' | 'read', text: string, attempt: Attempt): Promise<readonly object[]> {
    const request = routeRequest(`POST /v1/bullmq/${kind}`, { text, expects: 'outcomes' });
    return (await this.request({ ...request, deadlineMaxMs }, attempt)).outcomes as object[];
  }
}
