import type { ClusterClient, TransactOptions } from '../../../src/client/cluster-client.ts';
import { toTransactResponse } from '../../../src/client/write/transact-response.ts';
import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import { isAppend, listBatches } from '../../../src/machines/journal/appends.ts';
import type { Transaction } from '../../../src/machines/runtime/transaction.ts';
import { Journal } from '../../../src/sdk/client/journal/journal.ts';
import { GrpcTransport } from '../../../src/sdk/client/transport/grpc-transport.ts';
import type { Transport } from '../../../src/sdk/client/transport/transport.ts';
import { Session } from '../../../src/sdk/session/session.ts';
import { LogHarness } from '../../machines/runtime/log-harness.ts';

type Response = ReturnType<typeof toTransactResponse>;
/** Decides whether, when and how often a request is applied. */
export type Network = (apply: () => Response, transaction: Transaction) => Promise<Response>;

/** The real state machines and the SDK's journal, with a scripted network between them. */
export class AppendCluster {
  readonly requests: Transaction[] = [];
  /** The `n` and the stream of each stored entry, in the journal's order. */
  readonly stored: { readonly n: number; readonly stream: string | undefined }[] = [];
  readonly session: Session<Transport>;
  readonly log: Journal;
  readonly #machines = new LogHarness();
  readonly #network: Network;

  constructor(network: Network = async apply => apply()) {
    this.#network = network;
    this.#machines.wallMs = Date.now();
    this.#machines.run({ type: 'raiseLevel', level: supportedFeatureLevel });
    this.#machines.open();
    const client = { transact: this.transact, close: () => undefined } as unknown as ClusterClient;
    // The session retries with slots, as over HTTP. Many endpoints keep its backoff short.
    const transport: Transport = new GrpcTransport(client);
    Object.assign(transport, { retriesItself: false, endpointCount: 100 });
    this.session = new Session(transport, { timeoutMs: 600_000, onRetry: undefined });
    this.log = new Journal(this.session);
  }

  get numbers(): number[] {
    return this.stored.map(({ n }) => n);
  }

  readonly transact: ClusterClient['transact'] = (fields, options) => {
    const transaction = fields as Transaction;
    this.requests.push(transaction);
    return this.#network(() => this.#apply(transaction, options), transaction);
  };

  #apply(transaction: Transaction, { idempotency }: TransactOptions): Response {
    const result = this.#machines.transact(transaction, idempotency);
    const response = toTransactResponse({ result, leader: 'n0', term: 1, index: 1 });
    if (response.result.type === 'aborted' || response.isReplay) return response;
    for (const { data, stream } of transaction.success.filter(isAppend).flatMap(listBatches))
      for (const { n } of JSON.parse(Buffer.from(data).toString())) this.stored.push({ n, stream });
    return response;
  }
}
