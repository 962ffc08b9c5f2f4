import type Router from '@koa/router';
import { z } from 'zod';
import type { Idempotency } from '../../machines/runtime/command.ts';
import {
  confirmAccess,
  identifyCaller,
  precheckedPermissions,
  type RoutePermission,
} from './access.ts';
import type { GatewayContext } from './context.ts';
import type { Exchange } from './exchange.ts';
import { getArrivalTimeMs } from './guards/request-scheduler.ts';
import { joinWaitingReads, sendIfLarge } from './large-response.ts';
import { type BodyReader, noBodyReader } from './request/bodies.ts';
import { readIdempotency } from './request/idempotency.ts';
import {
  createHeadersReader,
  createParamsReader,
  createQueryReader,
  readDeadlineMs,
} from './request/parameters.ts';
import { requireTimeLeftMs } from './request-state.ts';

/** An HTTP endpoint. Every input has a schema, and input that does not match is rejected. */
export type Route = {
  readonly method: 'get' | 'post' | 'put' | 'patch' | 'delete';
  readonly path: string;
  readonly permission: RoutePermission;
  readonly params: z.ZodObject;
  readonly query: z.ZodObject;
  readonly headers: z.ZodObject;
  readonly body: BodyReader<unknown>;
  /** True for a replicated write, which accepts an Idempotency-Key and is concurrency-limited. */
  readonly isWrite: boolean;
  /** The hint to send when the outcome of a request is unknown. */
  readonly retryHint: string | undefined;
  readonly run: (ctx: Exchange, context: GatewayContext) => Promise<void>;
};

/** Options for submitting a write to the cluster. */
export type WriteOptions = {
  /** The time left until the request's deadline. */
  readonly deadlineMs: number;
  readonly idempotency: Idempotency | undefined;
};

/** A validated request. */
type ValidatedRequest<Params, Query, Headers, Body> = WriteOptions & {
  readonly params: Params;
  readonly query: Query;
  readonly headers: Headers;
  readonly body: Body;
  /** The raw body, with any trailing commas removed. */
  readonly bytes: Uint8Array;
};

type ObjectSchema = z.ZodObject;
const emptySchema = z.strictObject({});
type EmptySchema = typeof emptySchema;

const idempotentRetryHint =
  'Retry the same request with the same Idempotency-Key; it is applied only once.';

export function route<
  Params extends ObjectSchema = EmptySchema,
  Query extends ObjectSchema = EmptySchema,
  Headers extends ObjectSchema = EmptySchema,
  Body = undefined,
>(
  fields: Pick<Route, 'method' | 'path' | 'permission'> & {
    /** The path parameters. Their order must match the path. */
    readonly params?: Params;
    readonly query?: Query;
    readonly headers?: Headers;
    readonly body?: BodyReader<Body>;
    readonly isWrite?: boolean;
    /** True if the handler has no effect, and so may run twice. Defaults to true for GET. */
    readonly isRead?: boolean;
    readonly retryHint?: string;
    readonly handle: (
      ctx: Exchange,
      context: GatewayContext,
      request: ValidatedRequest<z.output<Params>, z.output<Query>, z.output<Headers>, Body>,
    ) => Promise<void> | void;
  },
): Route {
  const { method, path, permission, handle, retryHint, isWrite = false } = fields;
  const { isRead = method === 'get' } = fields;
  const params = (fields.params ?? emptySchema) as Params;
  const query = (fields.query ?? emptySchema) as Query;
  const headers = (fields.headers ?? emptySchema) as Headers;
  const body = (fields.body ?? noBodyReader) as BodyReader<Body>;
  const headerNames = Object.keys(headers.shape);
  const routeName = formatRoutePath(path);
  const readers = {
    params: createParamsReader(params),
    query: createQueryReader(query),
    headers: createHeadersReader(headers, { takesIdempotencyKey: isWrite }),
  };
  const run = async (ctx: Exchange, context: GatewayContext): Promise<void> => {
    ctx.state.routeName = routeName;
    if (retryHint !== undefined) ctx.state.retryHint = retryHint;
    const [params, query, headers] = [
      readers.params(ctx),
      readers.query(ctx),
      readers.headers(ctx),
    ];
    const { value, bytes } = await body.read(ctx, context.bodyMaxBytes);
    const idempotency = isWrite ? readIdempotency(ctx, headerNames, bytes) : undefined;
    if (idempotency !== undefined) ctx.state.retryHint = idempotentRetryHint;
    const deadlineMs = requireTimeLeftMs(ctx);
    ctx.state.timeLeftMs = deadlineMs;
    const request = { params, query, headers, body: value, bytes, deadlineMs, idempotency };
    const repeatRead = isRead
      ? () => handle(ctx, context, { ...request, deadlineMs: requireTimeLeftMs(ctx) })
      : undefined;
    const joined = repeatRead && joinWaitingReads(ctx, repeatRead);
    if (joined !== undefined) return joined;
    await handle(ctx, context, request);
    const waiting = sendIfLarge(ctx, repeatRead);
    if (waiting !== undefined) await waiting;
  };
  const declaration = {
    method,
    path,
    permission,
    params,
    query,
    headers,
    body,
    isWrite,
    retryHint,
  };
  return { ...declaration, run: withAdmission(declaration, run) };
}

/**
 * Wraps a route handler to identify and authorize the caller, set the deadline and apply the write
 * concurrency limit. Koa and the fast path both run the wrapped handler.
 */
function withAdmission(
  { permission, isWrite }: Omit<Route, 'run'>,
  run: Route['run'],
): Route['run'] {
  const requiredPermission = precheckedPermissions[permission];
  const runWithLimit: Route['run'] = isWrite
    ? (ctx, context) => context.limiter.run(ctx, () => run(ctx, context))
    : run;
  return (ctx, gatewayContext) => {
    const context = permission === 'public' ? gatewayContext : identifyCaller(ctx, gatewayContext);
    ctx.state.endsAtMs = getArrivalTimeMs(ctx.req) + readDeadlineMs(ctx);
    if (requiredPermission === undefined) return runWithLimit(ctx, context);
    const accessCheck = confirmAccess(context, caller =>
      caller.authorize(requiredPermission, requireTimeLeftMs(ctx)),
    );
    return accessCheck.then(() => runWithLimit(ctx, context));
  };
}

/** Formats a route path in documentation style: `/v1/locks/{name}`. */
export const formatRoutePath = (path: string): string => path.replaceAll(/[:*](\w+)/g, '{$1}');

export function addRoutes(router: Router, routes: readonly Route[], context: GatewayContext): void {
  for (const { method, path, run } of routes)
    router[method](path, ctx => run(ctx as never, context));
}
