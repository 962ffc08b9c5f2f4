import type { IncomingMessage } from 'node:http';
import type { RouteGroup, RouteRules } from '../../../api/routes/definition.ts';
import * as groups from '../../../api/routes/groups.ts';

/*
 * The gateway keeps a little capacity beyond each of its limits for requests that diagnose a
 * problem, finish work, delete or revoke. It must recognise them before it reads the body.
 */

type RequestLine = Pick<IncomingMessage, 'method' | 'url'>;

function matchRoutes(kind: RouteRules['isEssential']): (request: RequestLine) => boolean {
  const patterns = Object.values<RouteGroup>(groups)
    .flatMap(({ routes }) => Object.entries(routes))
    .filter(([key, { isEssential = key.startsWith('DELETE') }]) => isEssential === kind)
    .map(([key, { hasSlashes }]) => key.replaceAll(/\{\w+\}/g, hasSlashes ? '[^?]+' : '[^/?]+'));
  const pattern = new RegExp(`^(?:${patterns.join('|')})(?:\\?|$)`);
  return ({ method, url }) => pattern.test(`${method === 'HEAD' ? 'GET' : method} ${url}`);
}

export const isEssentialRequest = matchRoutes(true);
const mayBeEssential = matchRoutes('perOperation');

/** The largest transaction that is parsed to find out whether it is essential. */
const transactionMaxBytes = 256 * 1024;

const pendingRefusals = new WeakMap<IncomingMessage, () => Error>();

/**
 * Returns whether the request may use spare capacity. The SDK sends deletions as transactions, so a
 * small one may too, but `takePendingRefusal` must then decide once it is parsed.
 */
export function claimSpareCapacity(request: IncomingMessage, refuse: () => Error): boolean {
  if (isEssentialRequest(request)) return true;
  const isSmall = Number(request.headers['content-length']) <= transactionMaxBytes;
  if (!mayBeEssential(request) || !isSmall) return false;
  pendingRefusals.set(request, refuse);
  return true;
}

/** Returns the error for a transaction that is not essential, if it is using spare capacity. */
export const takePendingRefusal = (request: IncomingMessage): Error | undefined =>
  pendingRefusals.get(request)?.();
