import type { IncomingMessage } from 'node:http';

/*
 * The gateway keeps a little capacity beyond each of its limits for requests that diagnose a
 * problem, finish work, delete or revoke. It must recognise them before it reads the body.
 */

type RequestLine = Pick<IncomingMessage, 'method' | 'url'>;

const matchPaths = (...paths: readonly string[]): RegExp =>
  new RegExp(`^(?:${paths.join('|').replaceAll('*', '[^/?]+')})(?:\\?|$)`);

const remedyPathsByMethod: Readonly<Record<string, RegExp>> = {
  GET: matchPaths(
    '/(?:livez|readyz|metrics)',
    '/v1/(?:cluster|diagnostics|endpoints|gossip)',
    '/v1/auth/*',
  ),
  POST: matchPaths(
    '/v1/jobs/(?:settle|held|bulk|*/(?:complete|fail|postpone|release|heartbeat|remove))',
    '/v1/queues/*/clean',
    '/v1/leases/(?:*/)?keepalive',
    '/v1/locks/*/(?:renew|release)',
    '/v1/(?:kv/compact|entries/trim|snapshots?|leader/transfer|members/*/replace)',
    '/v1/auth/(?:tokens|certificates/revoke)',
  ),
  PATCH: matchPaths('/v1/auth/(?:users|roles)/*', '/v1/queues/*'),
  DELETE: /^/,
};

/** The largest transaction that is parsed to find out whether it is a remedy. */
const transactionMaxBytes = 16 * 1024;

/** Whether the method and the path show that the request is a remedy. */
export const isRemedyRequest = ({ method = '', url = '' }: RequestLine): boolean =>
  remedyPathsByMethod[method === 'HEAD' ? 'GET' : method]?.test(url) === true;

const pendingRefusals = new WeakMap<IncomingMessage, () => Error>();

/**
 * Returns whether the request may use spare capacity. The SDK sends deletions as transactions, so a
 * small one may too, but `takePendingRefusal` must then decide once it is parsed.
 */
export function claimSpareCapacity(request: IncomingMessage, refuse: () => Error): boolean {
  if (isRemedyRequest(request)) return true;
  const { method, url, headers } = request;
  const isSmall = Number(headers['content-length']) <= transactionMaxBytes;
  if (method !== 'POST' || url !== '/v1/txn' || !isSmall) return false;
  pendingRefusals.set(request, refuse);
  return true;
}

/** Returns the error for a transaction that is not a remedy, if it is using spare capacity. */
export const takePendingRefusal = (request: IncomingMessage): Error | undefined =>
  pendingRefusals.get(request)?.();
