import { RequestProblem, type RequestProblemCode } from '../../api/core/problem.ts';
import type { Attempt } from '../session/attempt.ts';
import type { GatewayPool, GatewayRequest } from '../session/gateway-pool.ts';
import type { Batches } from '../session/subscription.ts';
import {
  type DeploymentChange,
  formatParameters,
  type HolderBody,
  type LockEvent,
  type QueryParameters,
  type Transport,
} from './transport.ts';

/** Creates the transport for the HTTP API. */
export function createHttpTransport(pool: GatewayPool): Transport {
  const get = <Body>(path: string, expects: string, attempt: Attempt): Promise<Body> =>
    pool.request({ method: 'GET', path, expects }, attempt);
  return {
    endpointCount: pool.endpointCount,
    concurrencyMax: pool.concurrencyMax,
    retriesItself: pool.retriesItself,
    transact: (body, attempt) =>
      pool.request({ method: 'POST', path: '/v1/txn', body, expects: 'succeeded' }, attempt),
    listKeys: (parameters, attempt) => get(withQuery('/v1/kv', parameters), 'keys', attempt),
    readEntries: (range, attempt) => get(withQuery('/v1/entries', range), 'entries', attempt),
    async keepAlive(lease, attempt) {
      const path = `/v1/leases/${lease}/keepalive`;
      const renewal = pool.request({ method: 'POST', path, expects: 'lease' }, attempt);
      return (await unless('leaseNotFound', renewal)) !== undefined;
    },
    getLease: (lease, attempt) =>
      unless('leaseNotFound', get(`/v1/leases/${lease}?limit=1`, 'lease', attempt)),
    async getLock(name, attempt) {
      const path = `${lockPath(name)}?limit=1`;
      const lock = await get<HolderBody & { readonly held: boolean }>(path, 'held', attempt);
      return lock.held ? lock : undefined;
    },
    queryMachine({ machine, query, input: body = '', parameters }, attempt) {
      const route = `/v1/machines/${encodeURIComponent(machine)}/queries/${encodeURIComponent(query)}`;
      const path = withQuery(route, parameters);
      return pool.request({ method: 'POST', path, body, expects: 'index' }, attempt);
    },
    getStatus: attempt => get('/v1/cluster', 'health', attempt),
    deploy({ document: body, name }, attempt) {
      const path = withQuery('/v1/deployments', { name });
      const contentType = 'application/yaml';
      return pool.request({ method: 'POST', path, body, contentType, expects: 'changed' }, attempt);
    },
    changeDeployment: (name, change, attempt) =>
      pool.request({ ...encodeChange(name, change), expects: 'leader' }, attempt).then(() => {}),
    getDeployment: (name, attempt) =>
      unless('deploymentNotFound', get(deploymentPath(name), 'services', attempt)),
    listDeployments: (start, attempt) =>
      get(withQuery('/v1/deployments', { start }), 'deployments', attempt),
    watchKeys(filter, after, signal) {
      const path = withQuery('/v1/watch', { ...filter, after, progress: true });
      return readBatches(pool.stream(path, signal), (event, body) => ({
        change: { event, body: body as never },
        position: body.revision,
      }));
    },
    tailEntries: (after, signal) =>
      readBatches(pool.stream(`/v1/entries/tail?from=${after + 1}`, signal), (_, body) => ({
        change: body as never,
        position: body.seq,
      })),
    watchLock: (name, signal, connectTimeoutMs) =>
      readLockEvents(pool.stream(`${lockPath(name)}/watch`, signal, { connectTimeoutMs })),
    close: () => pool.close(),
  };
}

const withQuery = (path: string, parameters: QueryParameters): string =>
  `${path}?${new URLSearchParams(formatParameters(parameters))}`;
const lockPath = (name: string): string => `/v1/locks/${encodeURIComponent(name)}`;
const deploymentPath = (name: string): string => `/v1/deployments/${encodeURIComponent(name)}`;

/** Resolves with undefined if the request is rejected with `code`. */
async function unless<Body>(
  code: RequestProblemCode,
  request: Promise<Body>,
): Promise<Body | undefined> {
  try {
    return await request;
  } catch (error) {
    if (error instanceof RequestProblem && error.code === code) return undefined;
    throw error;
  }
}

function encodeChange(name: string, change: DeploymentChange): Omit<GatewayRequest, 'expects'> {
  const path = deploymentPath(name);
  switch (change.type) {
    case 'scale': {
      const services = { [change.service]: { replicas: change.replicas } };
      return { method: 'PATCH', path, body: JSON.stringify({ services }) };
    }
    case 'restart': {
      const body = JSON.stringify({
        service: change.service,
        updateImages: change.updateImages || undefined,
      });
      return { method: 'POST', path: `${path}/restart`, body };
    }
    case 'rollback':
      return { method: 'POST', path: `${path}/rollback` };
    case 'remove':
      return { method: 'DELETE', path: change.volumes ? `${path}?volumes=true` : path };
  }
}

type Events = ReturnType<GatewayPool['stream']>;
type EventBody = { readonly revision: number; readonly seq: number };

/**
 * Groups events into whole revisions. Only the last event of a revision has that revision as its ID.
 * Passing on the earlier ones would repeat them if the connection failed in between.
 */
async function* readBatches<Change>(
  events: Events,
  decode: (event: string, body: EventBody) => { change: Change; position: number },
): Batches<Change> {
  const pending: Change[] = [];
  for await (const { id, event = '', data } of events) {
    const through = Number(id);
    if (event === 'start' || event === 'progress') {
      if (pending.length === 0) yield { changes: [], through };
      continue;
    }
    const { change, position } = decode(event, JSON.parse(data));
    pending.push(change);
    if (position === through) yield { changes: pending.splice(0), through };
  }
}

async function* readLockEvents(events: Events): AsyncGenerator<LockEvent, void> {
  for await (const { event, data } of events) {
    if (event === 'held' || event === 'free') yield JSON.parse(data);
  }
}
