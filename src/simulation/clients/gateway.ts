import { EventEmitter } from 'node:events';
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import { socketMethod, socketPath } from '../../api/core/call-frames.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { mebibyte, type NodeId } from '../../common/types.ts';
import { CallConnection, type FrameSocket } from '../../gateway/calls/call-connection.ts';
import { type Call, createCallRunner } from '../../gateway/calls/run-calls.ts';
import type { CallResponse } from '../../gateway/calls/shared-reads.ts';
import type { GatewayContext } from '../../gateway/http/context.ts';
import { FastExchange } from '../../gateway/http/fast-exchange.ts';
import { ConcurrencyLimiter } from '../../gateway/http/guards/concurrency-limiter.ts';
import { scheduleRequests } from '../../gateway/http/guards/request-scheduler.ts';
import { formatOwnRole } from '../../gateway/http/role-header.ts';
import { entriesRoutes } from '../../gateway/journal/entry-routes.ts';
import { tailRoutes } from '../../gateway/journal/tail-routes.ts';
import { keyRangeRoutes } from '../../gateway/kv/range-routes.ts';
import { transactionRoutes } from '../../gateway/txn/routes.ts';
import { StreamLimiter } from '../../gateway/watch/stream-limiter.ts';
import { WatchHub } from '../../gateway/watch/watch-hub.ts';
import { AppendMerger } from '../../requests/append-merger.ts';
import type { Environment } from '../cluster/environment.ts';

const runCalls = createCallRunner([
  ...transactionRoutes,
  ...keyRangeRoutes,
  ...entriesRoutes,
  ...tailRoutes,
]);
const ignore = (): void => undefined;

/** The shipped scheduler, limiter, socket connection and handlers of a gateway, without HTTP. */
export class SimulatedGateway {
  readonly #context: GatewayContext;
  readonly #schedule = scheduleRequests({ on: ignore } as unknown as Server, (_, response) =>
    response.emit('start'),
  );

  /** The gateway reports the leader's role while its client takes `ownServer` for the leader. */
  constructor(client: ClusterClient, ownServer: NodeId | undefined, { fail }: Environment) {
    const hasLeader = (): boolean => client.leader !== undefined;
    const streams = new StreamLimiter(1024);
    this.#context = {
      client,
      gatewayClient: client,
      appends: new AppendMerger(),
      limiter: new ConcurrencyLimiter({ writesMax: 1024, bytesMax: mebibyte, hasLeader }),
      streams,
      watches: new WatchHub(streams),
      bodyMaxBytes: mebibyte,
      isLeader: () => client.leader === ownServer,
      metrics: { requests: { record: ignore } },
      failures: { observe: ignore },
      slowRequests: { observe: ignore },
      onError: (_: string, error: Error) => fail(`a gateway failed with ${error.stack}`),
    } as unknown as GatewayContext;
  }

  get role(): string {
    return formatOwnRole(this.#context);
  }

  /** Serves a socket until `close` is called. */
  async accept(socket: FrameSocket): Promise<{ connection: CallConnection; close(): void }> {
    const { req, res } = await this.#admit();
    const upgrade = new FastExchange(req, res, []);
    const connection = new CallConnection(socket, upgrade, this.#context, runCalls);
    return { connection, close: () => Object.assign(res, { destroyed: true }).emit('close') };
  }

  /** Serves a plain request. */
  async serve(call: Call): Promise<CallResponse> {
    const carrier = { ...(await this.#admit()), requestId: '', readMaxLength: mebibyte };
    return await new Promise(resolve =>
      runCalls([call], { ...carrier, onStart: () => resolve }, this.#context),
    );
  }

  #admit(): Promise<{ readonly req: IncomingMessage; readonly res: ServerResponse }> {
    const req = {
      socket: {},
      method: socketMethod,
      url: socketPath,
      headers: {},
    } as IncomingMessage;
    const res = new EventEmitter() as ServerResponse;
    return new Promise(resolve => {
      res.once('start', () => resolve({ req, res }));
      this.#schedule(req, res);
    });
  }
}
