import { createHash, hash } from 'node:crypto';
import type { RouteRules } from '../../../api/routes/definition.ts';
import type { Idempotency } from '../../../machines/runtime/command.ts';
import type { Exchange } from '../exchange.ts';
import { readIdempotencyKey } from './parameters.ts';

/** Copying a body of this size costs less than creating a hash object. */
const copiedMaxBytes = 2048;

/**
 * Returns the write's idempotency key, if any, with a fingerprint of the request. A retry gets the
 * original response, and a different request with the same key is rejected. The fingerprint covers
 * everything that affects the write, but not the deadline.
 */
export function readIdempotency(
  ctx: Exchange,
  headerNames: readonly string[],
  body: Uint8Array,
  { retryMayChangeQuery }: Pick<RouteRules, 'retryMayChangeQuery'> = {},
): Idempotency | undefined {
  const key = readIdempotencyKey(ctx);
  if (key === undefined) return undefined;
  // Content-Type affects the write because it is stored with the value.
  const headers = [...headerNames, 'Content-Type'].map(name => ctx.get(name));
  const query = retryMayChangeQuery ? '' : ctx.querystring;
  const requestSummary = JSON.stringify([ctx.method, ctx.path, query, ...headers]);
  const fingerprint =
    body.length <= copiedMaxBytes
      ? hash('sha256', Buffer.concat([Buffer.from(requestSummary), body]), 'base64url')
      : createHash('sha256').update(requestSummary).update(body).digest('base64url');
  return { key, fingerprint };
}
