import type { EventPage, EventPoll } from '../../api/bullmq/requests.ts';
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
    const body = JSON.stringify(poll);
    const request = {
      method: 'POST',
      path: '/v1/bullmq/events',
      body,
      expects: 'isCompacted',
    } as const;
    return this.request(request, { ...attempt, waitMs: poll.waitMs });
  }

  async #call(kind: string, body: string, attempt: Attempt): Promise<readonly object[]> {
    const request = {
      method: 'POST',
      path: `/v1/bullmq/${kind}`,
      body,
      expects: 'outcomes',
      deadlineMaxMs,
    } as const;
    return (await this.request<{ readonly outcomes: object[] }>(request, attempt)).outcomes;
  }
}
