import {
  type ResponseBody,
  type RouteCall,
  type RouteKey,
  type RouteRequest,
  routeRequest,
} from '../../api/calls/route-request.ts';
import type { Route } from '../../gateway/http/route.ts';
import type { GatewayRequest } from '../../sdk/session/gateway-pool.ts';
import type { RequestOptions } from '../../sdk/session/session.ts';
import type { ClientOptions } from './access.ts';
import { commandTimeoutMs } from './command-timeout.ts';
import type { Connected } from './discover-cluster.ts';
import { Gateway } from './gateway.ts';
import { withBackend } from './with-backend.ts';

/** Loads the handlers of a group of commands, such as `gateway/jobs/routes.ts`. */
export type LoadRoutes = () => Promise<Readonly<Record<string, readonly Route[]>>>;

type Send = (request: RouteRequest & GatewayRequest, options: RequestOptions) => Promise<string>;
type Page = { readonly cursor?: string | null; readonly next?: string | number | null };

/**
 * The HTTP API as commands call it. With `--url`, a gateway serves the calls. Otherwise the same
 * handlers run in this process, and use the servers' gRPC ports.
 */
export class Api {
  readonly target: Gateway | Connected;
  readonly #send: Send;

  constructor(target: Gateway | Connected, send: Send) {
    this.target = target;
    this.#send = send;
  }

  /** The connection to the servers, if the handlers run in this process. */
  get servers(): Connected | undefined {
    return this.target instanceof Gateway ? undefined : this.target;
  }

  /** A write gets an idempotency key unless `options.isRepeatable` is set. */
  async call<Key extends RouteKey>(
    key: Key,
    call: RouteCall<Key>,
    options?: RequestOptions,
  ): Promise<ResponseBody<Key>> {
    return JSON.parse(await this.callForText(key, call, options));
  }

  /** Like `call`, but returns the JSON text, in which numbers keep their precision. */
  callForText<Key extends RouteKey>(
    key: Key,
    call: RouteCall<Key>,
    options: RequestOptions = {},
  ): Promise<string> {
    return this.#send(routeRequest(key, call), options);
  }

  /** Yields each page of a listing. */
  async *readPages<Key extends RouteKey>(
    key: Key,
    call: RouteCall<Key>,
  ): AsyncGenerator<ResponseBody<Key>> {
    for await (const text of this.readPageTexts(key, call)) yield JSON.parse(text);
  }

  async *readPageTexts<Key extends RouteKey>(
    key: Key,
    call: RouteCall<Key>,
  ): AsyncGenerator<string> {
    for (let position = {}; ;) {
      const text = await this.callForText(key, { ...call, query: { ...call.query, ...position } });
      yield text;
      const { cursor, next }: Page = JSON.parse(text);
      if (!cursor && !next) return;
      position = cursor ? { cursor } : { start: next };
    }
  }
}

export const createGatewayApi = (gateway: Gateway): Api =>
  new Api(gateway, (request, options) => gateway.send(request, options));

export const createLocalApi = async (servers: Connected, loadRoutes: LoadRoutes): Promise<Api> => {
  const { createLocalContext, runLocally } = await import('../../gateway/run-locally.ts');
  const routes = Object.values(await loadRoutes()).flat();
  const context = createLocalContext(servers.client, servers.configuration);
  return new Api(servers, (request, { timeoutMs = commandTimeoutMs }) =>
    runLocally(routes, context, request, timeoutMs),
  );
};

/** Returns a function that connects as its options say, and calls `run` with the API. */
export const createApiRunner =
  (loadRoutes: LoadRoutes) =>
  (options: ClientOptions, run: (api: Api) => Promise<void>): Promise<void> =>
    withBackend(
      options,
      {
        grpc: (client, configuration) => createLocalApi({ client, configuration }, loadRoutes),
        gateway: async gateway => createGatewayApi(gateway),
      },
      api => api.then(run),
    );
