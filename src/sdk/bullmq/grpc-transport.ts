import type { EventPage, EventPoll } from '../../api/bullmq/requests.ts';
import { requireApplied } from '../../api/transaction-result.ts';
import { type ClusterClient, uncheckedClient } from '../../client/cluster-client.ts';
import { runToEnd } from '../../common/steps.ts';
import { EventPoller } from '../../requests/bullmq/event-poller.ts';
import { parseOperations, runQueries } from '../../requests/bullmq/run-requests.ts';
import type { Attempt } from '../session/attempt.ts';
import type { BullTransport } from './transport.ts';

const parseCalls = (calls: readonly string[]): unknown[] => calls.map(call => JSON.parse(call));

/** Does what a gateway would do for each request. */
export class GrpcBullTransport implements BullTransport {
  readonly endpointCount = 1;
  readonly concurrencyMax = Number.POSITIVE_INFINITY;
  readonly retriesItself = true;
  readonly #cluster: ClusterClient;
  readonly #poller = new EventPoller();

  constructor(cluster: ClusterClient) {
    this.#cluster = uncheckedClient(cluster);
  }

  async write(calls: readonly string[], { timeoutMs }: Attempt): Promise<readonly object[]> {
    const transaction = runToEnd(parseOperations(parseCalls(calls)));
    const { result } = await this.#cluster.transact(transaction, {
      timeoutMs,
    });
    return requireApplied(result).answers;
  }

  async read(calls: readonly string[], { timeoutMs }: Attempt): Promise<readonly object[]> {
    return await runQueries(this.#cluster, parseCalls(calls), timeoutMs);
  }

  poll(poll: EventPoll, { signal }: Attempt): Promise<EventPage> {
    return this.#poller.poll(this.#cluster, poll, signal);
  }

  /** The client belongs to the caller. */
  close(): void {}
}
