import type { RequestListener } from 'node:http';
import type { ClusterClient } from '../../src/client/cluster-client.ts';
import { RestingJobs } from '../../src/client/jobs/completion-waiters.ts';
import type { WatchOptions } from '../../src/client/watch/cluster-watch.ts';
import { createApp } from '../../src/gateway/app.ts';
import type { GatewayContext } from '../../src/gateway/http/context.ts';
import { Turnstile } from '../../src/gateway/http/guards/concurrency-limiter.ts';
import type { TakerWanting } from '../../src/machines/jobs/worker-operations.ts';
import type { Idempotency } from '../../src/machines/runtime/command.ts';
import { answerQuery, changesAfter } from '../../src/machines/runtime/query.ts';
import type { QueryAnswer, QueryFields, QueryName } from '../../src/machines/runtime/registry.ts';
import type { Transaction } from '../../src/machines/runtime/transaction.ts';
import { type Asked, askApp, type Told } from '../fixtures/without-socket.ts';
import { LogOn } from '../machines/runtime/log-on.ts';

export const bodyMaxBytes = 4 * 1024 * 1024;
/** A concurrency limiter whose limits the tests never reach. */
export const openTurnstile = new Turnstile({
  ...{ writesMax: 1000, bytesMax: 1e9 },
  hasLeader: () => true,
});
const seen = { server: 'n0', term: 1, appliedIndex: 1, consistency: 'lease' };

/** A gateway backed by in-memory state machines, without servers or sockets. */
export class JobsApp {
  readonly log = new LogOn();
  readonly errors: Error[] = [];
  readonly listener: RequestListener;
  readonly #watches = new Set<Watch>();
  #claims = 0;

  constructor(create: typeof createApp = createApp) {
    this.log.open();
    const client = {
      servers: [{ id: 'n0', host: 'localhost', port: 17_051 }],
      transact: async (transaction: Transaction, { idempotency }: Named) =>
        this.#transact(transaction, idempotency),
      query: async (name: QueryName, query: never) => ({
        answer: this.#query(name, query),
        view: seen,
      }),
      watch: (watch: Watch) => this.#watch(watch),
      describe: async () => ({ queues: [] }),
    } as unknown as ClusterClient;
    this.listener = create({
      client,
      jobWaiters: new RestingJobs(client),
      claims: {
        waitingCount: 0,
        claim: async (wanted: Omit<TakerWanting, 'id'>) => this.#claim(wanted),
      },
      metrics: { begin: () => () => undefined },
      turnstile: openTurnstile,
      bodyMaxBytes,
      allowedHosts: [],
      workloads: undefined,
      onError: (_: string, error: Error) => this.errors.push(error),
    } as unknown as GatewayContext);
  }

  ask(asked: Asked): Promise<Told> {
    const deliberate = { 'x-gossip-raft': '1' };
    return askApp(this.listener, { ...asked, headers: { ...deliberate, ...asked.headers } });
  }

  post(path: string, body?: Asked['body'], headers: Asked['headers'] = {}): Promise<Told> {
    return this.ask({ method: 'POST', path, headers, ...(body === undefined ? {} : { body }) });
  }

  get(path: string): Promise<Told> {
    return this.ask({ method: 'GET', path });
  }

  #transact(transaction: Transaction, idempotency: Idempotency | undefined) {
    const result = this.log.transact(transaction, idempotency);
    this.tellWatchers();
    if (result.type === 'remembered') return { ...result, leader: 'n0' };
    return { result, leader: 'n0', term: 1, index: this.log.state.appliedIndex, isReplay: false };
  }

  #query<Name extends QueryName>(name: Name, query: QueryFields<Name>): QueryAnswer<Name> {
    return answerQuery(this.log.state.states, name, query, this.#view);
  }

  get #view() {
    return { nowMs: 0, wallMs: this.log.wallMs, leaseRemainingMs: () => undefined };
  }

  /** Delivers pending job changes to all watches. */
  tellWatchers(): void {
    for (const watch of this.#watches) {
      const from = { place: watch.after, maxBytes: 1e6 };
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

  #claim(wanted: Omit<TakerWanting, 'id'>) {
    this.#claims += 1;
    const id = `claim ${this.#claims}`;
    this.log.tick([{ op: 'jobs.claim', takers: [{ ...wanted, id }] }]);
    return this.#query('jobs.claimed', { claim: id }).jobs;
  }
}
type Watch = { -readonly [Field in keyof JobsWatch]: JobsWatch[Field] };
type JobsWatch = WatchOptions<'jobs'>;
type Named = { readonly idempotency?: Idempotency };
