import type { Readable } from 'node:stream';
import type Router from '@koa/router';
import { z } from 'zod';
import type { Json } from '../../api/core/json-schema.ts';
import type { RequestBody } from '../../api/core/request-body.ts';
import { shareableRoutes, sharedCallsHeader, sharedCallsMax } from '../../api/core/shared-calls.ts';
import type {
  JsonResponse,
  RouteGroup,
  RoutePermission,
  RouteRules,
} from '../../api/routes/definition.ts';
import type { Idempotency } from '../../machines/runtime/command.ts';
import { confirmAccess, identifyCaller, precheckedPermissions } from './access.ts';
import type { GatewayContext, RouteContext } from './context.ts';
import type { Exchange } from './exchange.ts';
import { getArrivalTimeMs } from './guards/request-scheduler.ts';
import { joinWaitingReads, sendIfLarge } from './large-response.ts';
import { readIdempotency } from './request/idempotency.ts';
import {
  createHeadersReader,
  createParamsReader,
  createQueryReader,
  readDeadlineMs,
} from './request/parameters.ts';
import { receiveBody, receiveNoBody } from './request/receive-body.ts';
import { requireTimeLeftMs } from './request-state.ts';

/** A route's rules, with defaults, and its handler. */
export type Route = {
  /** The method and path, such as `GET /v1/kv/{key}`. */
  readonly key: string;
  readonly method: 'get' | 'post' | 'put' | 'patch' | 'delete';
  /** The path in the router's syntax, such as `/v1/kv/*key`. */
  readonly path: string;
  readonly permission: RoutePermission;
  readonly params: z.ZodObject;
  readonly query: z.ZodObject;
  readonly headers: z.ZodObject;
  readonly body: RouteRules['body'] | undefined;
  readonly isWrite: boolean;
  readonly retryHint: string | undefined;
  /** Serves an HTTP request: admits it, validates it and calls the handler. */
  readonly run: (ctx: Exchange, context: GatewayContext) => Promise<void>;
  /** The handler, if it also works outside a gateway. */
  readonly handle?: Handler<AnyInputs, RouteContext>;
};

/** Options for submitting a write to the cluster. */
export type WriteOptions = {
  /** The time left until the request's deadline. */
  readonly deadlineMs: number;
  readonly idempotency: Idempotency | undefined;
};

type AnyInputs = Readonly<Record<'params' | 'query' | 'headers' | 'body', unknown>>;

type Parsed<Rules, Part extends string> =
  Rules extends Record<Part, infer Schema> ? z.output<Schema> : object;

/** The validated inputs of a route. */
type Inputs<Rules> = {
  readonly params: Parsed<Rules, 'params'>;
  readonly query: Parsed<Rules, 'query'>;
  readonly headers: Parsed<Rules, 'headers'>;
  readonly body: Rules extends { body: RequestBody<infer Value> } ? Value : undefined;
};

/** Sets the response. `request.bytes` is the raw body, with any trailing commas removed. */
type Handler<Input, Context, Body = unknown> = (
  ctx: Omit<Exchange, 'body'> & { body: Body | string | Buffer | Readable },
  context: Context,
  request: Input & WriteOptions & { readonly bytes: Uint8Array },
) => Promise<void> | void;

type Binder<Context> = <Group extends RouteGroup, Key extends keyof Group['routes'] & string>(
  group: Group,
  key: Key,
  handle: Handler<
    Inputs<Group['routes'][Key]>,
    Context,
    Json<JsonResponse<Group['routes'][Key]>, undefined>
  >,
) => Route;

/** Binds a handler that needs a gateway's own state, such as its streams or metrics. */
export const gatewayRoute: Binder<GatewayContext> = ({ routes }, key, handle) =>
  bindHandler(key, routes[key] as RouteRules, handle as Handler<AnyInputs, GatewayContext>);

/** Binds a handler to its definition. The CLI can also run it, in its own process. */
export const route: Binder<RouteContext> = (group, key, handle) => ({
  ...gatewayRoute(group, key, handle),
  handle: handle as Handler<AnyInputs, RouteContext>,
});

const emptySchema = z.strictObject({});

const idempotentRetryHint =
  'Retry the same request with the same Idempotency-Key; it is applied only once.';

/** Creates a route from its rules. Only the console's files are served without a definition. */
export function bindHandler<Rules extends RouteRules>(
  key: string,
  rules: Rules,
  handle: Handler<Inputs<Rules>, GatewayContext>,
): Route {
  const [verb = '', routeName = ''] = key.split(' ');
  const method = verb.toLowerCase() as Route['method'];
  const path = routeName.replaceAll(/\{(\w+)\}/g, rules.hasSlashes ? '*$1' : ':$1');
  const { permission, body, retryHint, isWrite = false, isRead = method === 'get' } = rules;
  const { params = emptySchema, query = emptySchema, headers = emptySchema } = rules;
  const headerNames = Object.keys(headers.shape);
  const isShareable = shareableRoutes.includes(key);
  const readers = {
    params: createParamsReader(params),
    query: createQueryReader(query),
    headers: createHeadersReader(headers, { takesIdempotencyKey: isWrite, retryHint }),
  };
  const respond: typeof handle = async (ctx, context, request) => {
    const repeatRead = isRead
      ? () => handle(ctx, context, { ...request, deadlineMs: requireTimeLeftMs(ctx) })
      : undefined;
    const joined = repeatRead && joinWaitingReads(ctx, repeatRead);
    if (joined !== undefined) return joined;
    await handle(ctx, context, request);
    if (isShareable) ctx.set(sharedCallsHeader, String(sharedCallsMax));
    const waiting = sendIfLarge(ctx, repeatRead);
    if (waiting !== undefined) await waiting;
  };
  const run = async (ctx: Exchange, context: GatewayContext): Promise<void> => {
    ctx.state.routeName = routeName;
    if (retryHint !== undefined) ctx.state.retryHint = retryHint;
    const [params, query, headers] = [
      readers.params(ctx),
      readers.query(ctx),
      readers.headers(ctx),
    ];
    const { value, bytes } = await (body === undefined
      ? receiveNoBody(ctx)
      : receiveBody(ctx, body, context.bodyMaxBytes));
    const idempotency = isWrite ? readIdempotency(ctx, headerNames, bytes, rules) : undefined;
    if (idempotency !== undefined) ctx.state.retryHint = idempotentRetryHint;
    const deadlineMs = requireTimeLeftMs(ctx);
    ctx.state.timeLeftMs = deadlineMs;
    const request = {
      params,
      query,
      headers,
      body: value,
      bytes,
      deadlineMs,
      idempotency,
    } as Parameters<typeof handle>[2];
    await (ctx.state.callBody === undefined ? respond : handle)(ctx, context, request);
  };
  const declaration = {
    key,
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
