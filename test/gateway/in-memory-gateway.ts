import type { RequestListener } from 'node:http';
import type { ClusterClient } from '../../src/client/cluster-client.ts';
import { CompletionWaiters } from '../../src/client/jobs/completion-waiters.ts';
import type { WatchOptions } from '../../src/client/watch/cluster-watch.ts';
import { createApp } from '../../src/gateway/app.ts';
import type { GatewayContext } from '../../src/gateway/http/context.ts';
import { ConcurrencyLimiter } from '../../src/gateway/http/guards/concurrency-limiter.ts';
import type { ClaimRequest } from '../../src/machines/jobs/operations/worker-operations.ts';
import type { Idempotency } from '../../src/machines/runtime/command.ts';
import { changesAfter, executeQuery } from '../../src/machines/runtime/query.ts';
import type { QueryFields, QueryName, QueryResult } from '../../src/machines/runtime/registry.ts';
import type { Transaction } from '../../src/machines/runtime/transaction.ts';
import {
  type InjectedRequest,
  type InjectedResponse,
  injectRequest,
} from '../fixtures/inject-request.ts';
import { LogHarness } from '../machines/runtime/log-harness.ts';

export const bodyMaxBytes = 4 * 1024 * 1024;
/** A concurrency limiter whose limits the tests never reach. */
export const permissiveLimiter = new ConcurrencyLimiter({
  ...{ writesMax: 1000, bytesMax: 1e9 },
  hasLeader: () => true,
});
const readView = { server: 'n0', term: 1, appliedIndex: 1, consistency: 'lease' };

/** A gateway backed by in-memory state machines, without servers or sockets. */
export class InMemoryGateway {
  readonly log = new LogHarness();
  readonly errors: Error[] = [];
  readonly listener: RequestListener;
  readonly client: ClusterClient;
  /** Runs after each query has been answered. */
  afterQuery: () => void = () => undefined;
  readonly #watches = new Set<Watch>();
  #claims = 0;

  constructor(create: typeof createApp = createApp) {
    this.log.open();
    const client = {
      servers: [{ id: 'n0', host: 'localhost', port: 17_051 }],
      transact: async (transaction: Transaction, { idempotency }: TransactOptions) =>
        this.#transact(transaction, idempotency),
      query: async (name: QueryName, query: never) => {
        const answer = this.#query(name, query);
        this.afterQuery();
        return { answer, view: readView };
      },
      watch: (watch: Watch) => this.#watch(watch),
    } as unknown as ClusterClient;
    this.client = client;
    this.listener = create({
      client,
      gatewayClient: client,
      isLeader: () => false,
      jobWaiters: new CompletionWaiters(client),
      claims: {
        waitingCount: 0,
        claim: async (request: Omit<ClaimRequest, 'id'>) => this.#claim(request),
      },
      metrics: { requests: { record: () => undefined } },
      failures: { observe: () => undefined },
      slowRequests: { observe: () => undefined },
      denials: { record: () => undefined },
      limiter: permissiveLimiter,
      bodyMaxBytes,
      allowedHosts: [],
      workloads: undefined,
      onError: (_: string, error: Error) => this.errors.push(error),
    } as unknown as GatewayContext);
  }

  request(request: InjectedRequest): Promise<InjectedResponse> {
    const csrfHeader = { 'x-gossip-raft': '1' };
    return injectRequest(this.listener, {
      ...request,
      headers: { ...csrfHeader, ...request.headers },
    });
  }

  post(
    path: string,
    body?: InjectedRequest['body'],
    headers: InjectedRequest['headers'] = {},
  ): Promise<InjectedResponse> {
    return this.request({ method: 'POST', path, headers, ...(body === undefined ? {} : { body }) });
  }

  get(path: string): Promise<InjectedResponse> {
    return this.request({ method: 'GET', path });
  }

  #transact(transaction: Transaction, idempotency: Idempotency | undefined) {
    const result = this.log.transact(transaction, idempotency);
    this.notifyWatchers();
    if (result.type === 'remembered') return { ...result, leader: 'n0' };
    return { result, leader: 'n0', term: 1, index: this.log.state.appliedIndex, isReplay: false };
  }

  #query<Name extends QueryName>(name: Name, query: QueryFields<Name>): QueryResult<Name> {
    return executeQuery(this.log.state.states, name, query, this.#view);
  }

  get #view() {
    return { nowMs: 0, wallMs: this.log.wallMs, leaseRemainingMs: () => undefined };
  }

  /** Delivers pending job changes to all watches. */
  notifyWatchers(): void {
    for (const watch of this.#watches) {
      const from = { cursor: watch.after, maxBytes: 1e6 };
      const { states } = this.log.state;
      const { changes, through } = changesAfter(states, 'jobs', from, watch.filter, this.#view);
      watch.after = through;
      watch.onChanges(changes, through);
    }
  }

  #watch(watch: Watch) {
    this.#watches.add(watch);
    return { close: () => this.#watches.delete(watch) };
  }

  get watchCount(): number {
    return this.#watches.size;
  }

  #claim(request: Omit<ClaimRequest, 'id'>) {
    this.#claims += 1;
    const id = `claim ${this.#claims}`;
    this.log.tick([{ op: 'jobs.claim', takers: [{ ...request, id }] }]);
    return this.#query('jobs.claimed', { claim: id }).jobs;
  }
}
type Watch = { -readonly [Field in keyof JobsWatch]: JobsWatch[Field] };
type JobsWatch = WatchOptions<'jobs'>;
type TransactOptions = { readonly idempotency?: Idempotency };
