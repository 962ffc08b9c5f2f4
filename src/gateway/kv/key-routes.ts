import { expectResult } from '../../api/core/operation-result.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { toSafeContentType } from '../../api/kv/content-type.ts';
import { toItemBody, toKeyField, toVersionFields } from '../../api/kv/item-body.ts';
import {
  formatEtag,
  toFencingGuard,
  toPreconditions,
  type WriteHeaders,
} from '../../api/kv/key-parameters.ts';
import { keysGroup } from '../../api/routes/keys.ts';
import {
  type ByteString,
  decodeUtf8,
  toBuffer,
  toByteString,
} from '../../common/codec/byte-string.ts';
import type { Item } from '../../machines/kv/item.ts';
import { keyRange } from '../../machines/kv/key-range.ts';
import { endOfStoredKey } from '../../machines/kv/migrated-key.ts';
import { isContentType } from '../../machines/runtime/input-rules.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { RouteContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import { storedValueCsp } from '../http/guards/origin-check.ts';
import { setReadHeaders } from '../http/read-headers.ts';
import { type Route, route, type WriteOptions } from '../http/route.ts';
import { type AppliedTransaction, transact } from '../http/transact.ts';

const singleKeyRange = (key: ByteString) => ({ start: key, end: endOfStoredKey(key) });

function setItemHeaders(ctx: Exchange, item: Item): void {
  ctx.set('ETag', formatEtag(item.modRevision));
  ctx.set('X-Version', String(item.version));
  ctx.set('X-Create-Revision', String(item.createRevision));
  ctx.set('X-Mod-Revision', String(item.modRevision));
  if (item.lease !== undefined) ctx.set('X-Lease', String(item.lease));
  if (item.ttlMs !== undefined) ctx.set('X-TTL-Ms', String(item.ttlMs));
}
/** Returns the `prev` field if the client requested the previous value. */
const toPrevField = (isRequested: boolean, previous: Item | undefined): object =>
  isRequested ? { prev: previous === undefined ? null : toItemBody(previous) } : {};

/** Routes to get, put, delete and increment a single key. */
export const keyRoutes: readonly Route[] = [
  route(
    keysGroup,
    'GET /v1/kv/{key}',
    async (ctx, { client }, { params: { key }, query, headers, deadlineMs }) => {
      const { revision = 0 } = query;
      const withValues = ctx.method !== 'HEAD';
      const range = keyRange({ limit: 1, revision, withValues, ...singleKeyRange(key) });
      const { answer, view } = await client.query('keys.range', range, query, deadlineMs);
      setReadHeaders(ctx, view);
      ctx.set('X-Raft-Revision', String(answer.revision));
      const [item] = answer.items;
      if (item === undefined) {
        const detail = `there is no key ${JSON.stringify(toBuffer(key).toString())}`;
        throw new RequestProblem('keyNotFound', detail, 'GET /v1/kv?prefix= lists the keys.');
      }
      setItemHeaders(ctx, item);
      if (headers['If-None-Match'] === formatEtag(item.modRevision)) {
        ctx.status = 304;
        return;
      }
      ctx.status = 200;
      ctx.set('Content-Type', toSafeContentType(item.type));
      ctx.set('Content-Security-Policy', storedValueCsp);
      if (item.value === undefined) ctx.length = item.bytes;
      else ctx.body = toBuffer(item.value);
    },
  ),

  route(keysGroup, 'PUT /v1/kv/{key}', async (ctx, context, request) => {
    const { params, query, headers, body } = request;
    const { key } = params;
    const { ttl: ttlMs, lease, prev: wantsPrevious } = query;
    const value = toByteString(body);
    const type = readContentType(ctx);
    const putOperation: Operation = {
      op: 'keys.put',
      key,
      value,
      type,
      ttlMs,
      lease,
      wantsPrevious,
    };
    const { answers, leader } = await writeConditionally(
      ctx,
      context,
      { key, headers, options: request },
      putOperation,
    );
    const { item, revision, previous } = expectResult('keys.put', answers.at(-1));
    ctx.status = item.version === 1 ? 201 : 200;
    ctx.set('ETag', formatEtag(item.modRevision));
    ctx.body = {
      // The key came from the URL path, so it is valid UTF-8.
      key: decodeUtf8(key),
      revision,
      ...toVersionFields(item),
      ttl_ms: ttlMs ?? null,
      lease: item.lease ?? null,
      leader,
      ...toPrevField(wantsPrevious, previous),
    };
  }),

  route(
    keysGroup,
    'DELETE /v1/kv/{key}',
    async (ctx, context, { params: { key }, query, headers, ...writeOptions }) => {
      const wantsPrevious = query.prev;
      const operation = { op: 'keys.delete', ...singleKeyRange(key), wantsPrevious } as const;
      const { answers, leader } = await writeConditionally(
        ctx,
        context,
        { key, headers, options: writeOptions },
        operation,
      );
      const { deleted, revision, previous } = expectResult('keys.delete', answers.at(-1));
      const prevField = toPrevField(wantsPrevious, previous[0]);
      ctx.body = { ...toKeyField(key), deleted: deleted > 0, revision, leader, ...prevField };
    },
  ),

  route(
    keysGroup,
    'POST /v1/kv/{key}/incr',
    async (ctx, context, { params: { key }, query: { by }, headers, ...writeOptions }) => {
      const operation = { op: 'keys.add', key, by } as const;
      const { answers, leader } = await writeConditionally(
        ctx,
        context,
        { key, headers, options: writeOptions },
        operation,
      );
      const { item, revision } = expectResult('keys.add', answers.at(-1));
      ctx.set('ETag', formatEtag(item.modRevision));
      // The value is a string because a 64-bit integer can lose precision as a JSON number.
      ctx.body = { ...toKeyField(key), value: item.value ?? '', revision, leader };
    },
  ),
];

/** Returns the content type to store. The form type, curl's default, is treated as plain text. */
function readContentType(ctx: Exchange): string {
  const type = ctx.get('Content-Type');
  if (type === '') return 'application/octet-stream';
  if (type.startsWith('application/x-www-form-urlencoded')) return 'text/plain';
  if (isContentType(type)) return type;
  const detail = `the content type is invalid or too long (${type.length} characters)`;
  throw new RequestProblem('wrongContentType', detail, 'Shorten or omit the Content-Type header.');
}

/** Runs the operation if the preconditions hold. Its result is the last in the transaction. */
async function writeConditionally(
  ctx: Exchange,
  context: RouteContext,
  { key, headers, options }: WriteRequest,
  operation: Operation,
): Promise<AppliedTransaction> {
  const compare = toPreconditions(headers, key);
  const success: Operation[] = [...toFencingGuard(headers), operation];
  const lookupOptions = { limit: 1, withValues: false };
  const failure: Operation[] =
    compare.length === 0 ? [] : [{ op: 'keys.range', ...singleKeyRange(key), ...lookupOptions }];
  const appliedTransaction = await transact(ctx, context, { compare, success, failure }, options);
  if (!appliedTransaction.succeeded) {
    const [item] = expectResult('keys.range', appliedTransaction.answers[0]).items;
    throw preconditionProblem(ctx, item);
  }
  return appliedTransaction;
}

type WriteRequest = {
  readonly key: ByteString;
  readonly headers: WriteHeaders;
  readonly options: WriteOptions;
};

function preconditionProblem(ctx: Exchange, item: Item | undefined): RequestProblem {
  const hint = 'Read the key again, and retry with its current ETag.';
  if (item === undefined) {
    return new RequestProblem('preconditionFailed', 'the key does not exist', hint);
  }
  ctx.set('ETag', formatEtag(item.modRevision));
  const detail = `the key exists, at revision ${item.modRevision}`;
  return new RequestProblem('preconditionFailed', detail, hint);
}
