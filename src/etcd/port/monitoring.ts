import { needs } from '../../machines/contract/permission.ts';
import { toAccessRule } from '../../server/access/access-control.ts';
import type { EtcdApi } from '../services/api.ts';
import { etcdVersions } from '../services/maintenance.ts';
import type { GrpcPort } from './grpc.ts';
import { type HttpExchange, send } from './http-exchange.ts';
import { EtcdMetrics } from './metrics.ts';
import { isProbePath, Probes } from './probes.ts';

const monitorRule = toAccessRule(needs.monitor());
const jsonType = 'application/json';
const textType = 'text/plain; charset=utf-8';

/**
 * Serves the probes, `/metrics` and `/version`. They accept any host name and origin, because
 * probes and scrapers use whichever name service discovery gave them, and they reveal no keys.
 */
export class MonitoringRoutes {
  readonly #api: EtcdApi;
  readonly #probes: Probes;
  readonly #metrics: EtcdMetrics;

  constructor(port: GrpcPort) {
    this.#api = port.api;
    this.#probes = new Probes(port.api.member);
    this.#metrics = new EtcdMetrics(port, this.#probes);
  }

  /** Returns undefined if the path is not one of these routes. Rejects if access is denied. */
  serve(path: string, exchange: HttpExchange): Promise<void> | undefined {
    if (path === '/metrics') return this.#sendMetrics(exchange);
    const isServed = path === '/version' || path === '/health' || isProbePath(path);
    return isServed ? this.#sendStatus(path, exchange) : undefined;
  }

  async #sendStatus(path: string, { request, response }: HttpExchange): Promise<void> {
    const query = new URLSearchParams(request.url?.slice(path.length));
    if (path === '/version') send(response, 200, jsonType, JSON.stringify(etcdVersions));
    else if (path === '/health') {
      const body = await this.#probes.checkHealth(query);
      send(response, body.health === 'true' ? 200 : 503, jsonType, JSON.stringify(body));
    } else if (request.method === 'GET') {
      const { isHealthy, text } = await this.#probes.run(path, query);
      send(response, isHealthy ? 200 : 503, textType, text);
    } else send(response.setHeader('Allow', 'GET'), 405, textType, 'Method Not Allowed\n');
  }

  async #sendMetrics({ request, response, connection }: HttpExchange): Promise<void> {
    const caller = this.#api.getCaller(connection, request.headers.authorization);
    await caller.admit(monitorRule);
    send(response, 200, this.#metrics.contentType, await this.#metrics.text());
  }
}
