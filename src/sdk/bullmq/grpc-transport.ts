import type { EventPage, EventPoll, WaitedFetch } from '../../api/bullmq/requests.ts';
import { requireApplied } from '../../api/transaction-result.ts';
import { type ClusterClient, uncheckedClient } from '../../client/cluster-client.ts';
import { runToEnd } from '../../common/steps.ts';
import { singleOperation, type Transaction } from '../../machines/runtime/transaction.ts';
import { EventPoller } from '../../requests/bullmq/event-poller.ts';
import { parseOperations, runQueries } from '../../requests/bullmq/run-requests.ts';
import { type FetchOperation, WaitingFetches } from '../../requests/bullmq/waiting-fetches.ts';
import type { Attempt } from '../session/attempt.ts';
import type { BullTransport, WaitingFetch } from './transport.ts';

const parseCalls = (calls: readonly string[]): unknown[] => calls.map(call => JSON.parse(call));

type Waits = { readonly poller: EventPoller; readonly fetches: WaitingFetches };

/** The factories of one client share these, so that an add finds the workers of all of them. */
const waitsByClient = new WeakMap<ClusterClient, Waits>();

function createWaits(): Waits {
  const poller = new EventPoller();
  return { poller, fetches: new WaitingFetches(poller) };
}

/** Does what a gateway would do for each request. */
export class GrpcBullTransport implements BullTransport {
  readonly endpointCount = 1;
  readonly concurrencyMax = Number.POSITIVE_INFINITY;
  readonly retriesItself = true;
  readonly #cluster: ClusterClient;
  readonly #poller: EventPoller;
  readonly #fetches: WaitingFetches;

  constructor(cluster: ClusterClient) {
    this.#cluster = uncheckedClient(cluster);
    const waits = waitsByClient.get(cluster) ?? createWaits();
    waitsByClient.set(cluster, waits);
    this.#poller = waits.poller;
    this.#fetches = waits.fetches;
  }

  async write(calls: readonly string[], { timeoutMs }: Attempt): Promise<readonly object[]> {
    return await this.#transact(runToEnd(parseOperations(parseCalls(calls))), timeoutMs);
  }

  async fetchWhenReady(
    { call, after, interrupted }: WaitingFetch,
    { timeoutMs, waitMs = 0 }: Attempt,
  ): Promise<WaitedFetch> {
    const [operation] = runToEnd(parseOperations(parseCalls([call]))).success as [FetchOperation];
    const { page, fetch } = await this.#fetches.wait(
      this.#cluster,
      operation,
      { after, waitMs },
      interrupted,
    );
    return { page, outcomes: fetch ? await this.#transact(singleOperation(fetch), timeoutMs) : [] };
  }

  async #transact(transaction: Transaction, timeoutMs: number): Promise<readonly object[]> {
    const response = this.#cluster.transact(transaction, { timeoutMs });
    this.#fetches.announce(transaction);
    return requireApplied((await response).result).answers;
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
