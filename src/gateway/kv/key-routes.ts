import { z } from 'zod';
import { flag, seconds, wholeNumber } from '../../api/core/fields.ts';
import { answerTo } from '../../api/core/operation-result.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { itemBody, keyBody, versionsBody } from '../../api/kv/item-body.ts';
import { type ByteString, byteStringOf, bytesOf, textOf } from '../../common/codec/byte-string.ts';
import { isContentType } from '../../machines/contract/input-rules.ts';
import type { Item } from '../../machines/kv/item.ts';
import { keyRange } from '../../machines/kv/key-range.ts';
import { endOfStoredKey } from '../../machines/kv/migrated-key.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { GatewayContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import { valuePolicy } from '../http/guards/origin-check.ts';
import { describeRead } from '../http/read-headers.ts';
import { anyBytes } from '../http/request/bodies.ts';
import { servedType } from '../http/request/content-type.ts';
import { type Route, route, type Sending } from '../http/route.ts';
import { type Done, transact } from '../http/transact.ts';
import {
  checkReadDemand,
  etagOf,
  guardOf,
  keyField,
  preconditionsOf,
  readDemandFields,
  revisionField,
  type WriteHeaders,
  writableKeyField,
  writeHeaders,
} from './key-parameters.ts';
import { problemOfHold } from './lease-fields.ts';

const path = '/v1/kv/*key';
/** The key may contain slashes. */
const params = z.strictObject({ key: keyField() });
const writeParams = z.strictObject({ key: writableKeyField() });

const getKey = route({
  method: 'get',
  path,
  params,
  query: z
    .strictObject({ ...readDemandFields, revision: revisionField().optional() })
    .superRefine(checkReadDemand),
  headers: z.strictObject({ 'If-None-Match': z.string().optional() }),
  async answer(ctx, { client }, { params: { key }, query, headers, deadlineMs }) {
    const { revision = 0 } = query;
    const withValues = ctx.method !== 'HEAD';
    const range = keyRange({ limit: 1, revision, withValues, ...onlyKey(key) });
    const { answer, view } = await client.query('keys.range', range, query, deadlineMs);
    describeRead(ctx, view);
    ctx.set('X-Raft-Revision', String(answer.revision));
    const [item] = answer.items;
    if (item === undefined) {
      const detail = `there is no key ${JSON.stringify(bytesOf(key).toString())}`;
      throw new RequestProblem('keyNotFound', detail, 'GET /v1/kv?prefix= lists the keys.');
    }
    describeItem(ctx, item);
    if (headers['If-None-Match'] === etagOf(item.modRevision)) {
      ctx.status = 304;
      return;
    }
    ctx.status = 200;
    ctx.set('Content-Type', servedType(item.type));
    ctx.set('Content-Security-Policy', valuePolicy);
    if (item.value === undefined) ctx.length = item.bytes;
    else ctx.body = bytesOf(item.value);
  },
});

const onlyKey = (key: ByteString) => ({ start: key, end: endOfStoredKey(key) });

function describeItem(ctx: Exchange, item: Item): void {
  ctx.set('ETag', etagOf(item.modRevision));
  ctx.set('X-Version', String(item.version));
  ctx.set('X-Create-Revision', String(item.createRevision));
  ctx.set('X-Mod-Revision', String(item.modRevision));
  if (item.lease !== undefined) ctx.set('X-Lease', String(item.lease));
  if (item.ttlMs !== undefined) ctx.set('X-TTL-Ms', String(item.ttlMs));
}

const previousField = { prev: flag().default(false) };
/** Returns the `prev` field if the client requested the previous value. */
const previousBody = (isWanted: boolean, previous: Item | undefined): object =>
  isWanted ? { prev: previous === undefined ? null : itemBody(previous) } : {};

const putKey = route({
  method: 'put',
  path,
  params: writeParams,
  query: z
    .strictObject({
      ttl: seconds().optional(),
      lease: wholeNumber({ min: 1, max: Number.MAX_SAFE_INTEGER }).optional(),
      ...previousField,
    })
    .superRefine((query, context) => {
      const message = query.ttl === undefined ? undefined : problemOfHold(query);
      if (message !== undefined) context.addIssue({ code: 'custom', path: ['lease'], message });
    }),
  headers: writeHeaders,
  body: anyBytes,
  isWrite: true,
  ifUnknown:
    'Read the key and check X-Mod-Revision, or retry with If-Match to protect newer writes.',
  async answer(ctx, context, request) {
    const { params, query, headers, body } = request;
    const { key } = params;
    const { ttl: ttlMs, lease, prev: wantsPrevious } = query;
    const value = byteStringOf(body);
    const type = contentTypeOf(ctx);
    const put: Operation = { op: 'keys.put', key, value, type, ttlMs, lease, wantsPrevious };
    const { answers, leader } = await write(ctx, context, { key, headers, sending: request }, put);
    const { item, revision, previous } = answerTo('keys.put', answers.at(-1));
    ctx.status = item.version === 1 ? 201 : 200;
    ctx.set('ETag', etagOf(item.modRevision));
    ctx.body = {
      // The key came from the URL path, so it is valid UTF-8.
      key: textOf(key),
      revision,
      ...versionsBody(item),
      ttl_ms: ttlMs ?? null,
      lease: item.lease ?? null,
      leader,
      ...previousBody(wantsPrevious, previous),
    };
  },
});

const deleteKey = route({
  method: 'delete',
  path,
  params,
  query: z.strictObject(previousField),
  headers: writeHeaders,
  isWrite: true,
  ifUnknown: 'Read the key to check, or retry with If-Match to protect newer writes.',
  async answer(ctx, context, { params: { key }, query, headers, ...sending }) {
    const wantsPrevious = query.prev;
    const operation = { op: 'keys.delete', ...onlyKey(key), wantsPrevious } as const;
    const { answers, leader } = await write(ctx, context, { key, headers, sending }, operation);
    const { deleted, revision, previous } = answerTo('keys.delete', answers.at(-1));
    const before = previousBody(wantsPrevious, previous[0]);
    ctx.body = { ...keyBody(key), deleted: deleted > 0, revision, leader, ...before };
  },
});

const incrementKey = route({
  method: 'post',
  path: `${path}/incr`,
  params: writeParams,
  query: z.strictObject({
    by: wholeNumber({ min: Number.MIN_SAFE_INTEGER, max: Number.MAX_SAFE_INTEGER }).default(1),
  }),
  headers: writeHeaders,
  isWrite: true,
  ifUnknown: 'Read the key before retrying, or use If-Match; otherwise it may increment twice.',
  async answer(ctx, context, { params: { key }, query: { by }, headers, ...sending }) {
    const operation = { op: 'keys.add', key, by } as const;
    const { answers, leader } = await write(ctx, context, { key, headers, sending }, operation);
    const { item, revision } = answerTo('keys.add', answers.at(-1));
    ctx.set('ETag', etagOf(item.modRevision));
    // The value is a string because a 64-bit integer can lose precision as a JSON number.
    ctx.body = { ...keyBody(key), value: item.value ?? '', revision, leader };
  },
});

/** Routes to get, put, delete and increment a single key. */
export const keyRoutes: readonly Route[] = [getKey, putKey, deleteKey, incrementKey];

/** Returns the content type to store. The form type, curl's default, is treated as plain text. */
function contentTypeOf(ctx: Exchange): string {
  const type = ctx.get('Content-Type');
  if (type === '') return 'application/octet-stream';
  if (type.startsWith('application/x-www-form-urlencoded')) return 'text/plain';
  if (isContentType(type)) return type;
  const detail = `the content type is invalid or too long (${type.length} characters)`;
  throw new RequestProblem('wrongContentType', detail, 'Shorten or omit the Content-Type header.');
}

/** Runs the operation if the preconditions hold. Its result is the last in the transaction. */
async function write(
  ctx: Exchange,
  context: GatewayContext,
  { key, headers, sending }: WriteRequest,
  operation: Operation,
): Promise<Done> {
  const compare = preconditionsOf(headers, key);
  const success: Operation[] = [...guardOf(headers), operation];
  const look = { limit: 1, withValues: false };
  const failure: Operation[] =
    compare.length === 0 ? [] : [{ op: 'keys.range', ...onlyKey(key), ...look }];
  const done = await transact(ctx, context, { compare, success, failure }, sending);
  if (!done.succeeded) {
    const [item] = answerTo('keys.range', done.answers[0]).items;
    throw preconditionProblem(ctx, item);
  }
  return done;
}

type WriteRequest = {
  readonly key: ByteString;
  readonly headers: WriteHeaders;
  readonly sending: Sending;
};

function preconditionProblem(ctx: Exchange, item: Item | undefined): RequestProblem {
  const hint = 'Read the key again, and retry with its current ETag.';
  if (item === undefined) {
    return new RequestProblem('preconditionFailed', 'the key does not exist', hint);
  }
  ctx.set('ETag', etagOf(item.modRevision));
  const detail = `the key exists, at revision ${item.modRevision}`;
  return new RequestProblem('preconditionFailed', detail, hint);
}
