import type Router from '@koa/router';
import { z } from 'zod';
import type { Idempotency } from '../../machines/runtime/command.ts';
import type { GatewayContext } from './context.ts';
import type { Exchange } from './exchange.ts';
import { arrivedAtMs } from './guards/request-scheduler.ts';
import { type BodyRule, noBody } from './request/bodies.ts';
import { idempotencyOf } from './request/idempotency.ts';
import { deadlineMsOf, headersReader, paramsReader, queryReader } from './request/parameters.ts';
import { leftMs } from './request-state.ts';

/** An HTTP endpoint. Every input has a schema, and input that does not match is rejected. */
export type Route = {
  readonly method: 'get' | 'post' | 'put' | 'patch' | 'delete';
  readonly path: string;
  readonly params: z.ZodObject;
  readonly query: z.ZodObject;
  readonly headers: z.ZodObject;
  readonly body: BodyRule<unknown>;
  /** True for a replicated write, which accepts an Idempotency-Key and is concurrency-limited. */
  readonly isWrite: boolean;
  /** The hint to send when the outcome of a request is unknown. */
  readonly ifUnknown: string | undefined;
  readonly run: (ctx: Exchange, context: GatewayContext) => Promise<void>;
};

/** Options for submitting a write to the cluster. */
export type Sending = {
  /** The time left until the request's deadline. */
  readonly deadlineMs: number;
  readonly idempotency: Idempotency | undefined;
};

/** A validated request. */
type Request<Params, Query, Headers, Body> = Sending & {
  readonly params: Params;
  readonly query: Query;
  readonly headers: Headers;
  readonly body: Body;
  /** The raw body, with any trailing commas removed. */
  readonly bytes: Uint8Array;
};

type ObjectShape = z.ZodObject;
const nothing = z.strictObject({});
type Nothing = typeof nothing;

const ifKeyed = 'Retry the same request with the same Idempotency-Key; it is applied only once.';

export function route<
  Params extends ObjectShape = Nothing,
  Query extends ObjectShape = Nothing,
  Headers extends ObjectShape = Nothing,
  Body = undefined,
>(
  fields: Pick<Route, 'method' | 'path'> & {
    /** The path parameters. Their order must match the path. */
    readonly params?: Params;
    readonly query?: Query;
    readonly headers?: Headers;
    readonly body?: BodyRule<Body>;
    readonly isWrite?: boolean;
    readonly ifUnknown?: string;
    readonly answer: (
      ctx: Exchange,
      context: GatewayContext,
      request: Request<z.output<Params>, z.output<Query>, z.output<Headers>, Body>,
    ) => Promise<void> | void;
  },
): Route {
  const { method, path, answer, ifUnknown, isWrite = false } = fields;
  const params = (fields.params ?? nothing) as Params;
  const query = (fields.query ?? nothing) as Query;
  const headers = (fields.headers ?? nothing) as Headers;
  const body = (fields.body ?? noBody) as BodyRule<Body>;
  const headerNames = Object.keys(headers.shape);
  const read = {
    params: paramsReader(params),
    query: queryReader(query),
    headers: headersReader(headers, { takesIdempotencyKey: isWrite }),
  };
  const run = async (ctx: Exchange, context: GatewayContext): Promise<void> => {
    if (ifUnknown !== undefined) ctx.state.ifUnknown = ifUnknown;
    const [params, query, headers] = [read.params(ctx), read.query(ctx), read.headers(ctx)];
    const { value, bytes } = await body.read(ctx, context.bodyMaxBytes);
    const idempotency = isWrite ? idempotencyOf(ctx, headerNames, bytes) : undefined;
    if (idempotency !== undefined) ctx.state.ifUnknown = ifKeyed;
    const deadlineMs = leftMs(ctx);
    await answer(ctx, context, {
      params,
      query,
      headers,
      body: value,
      bytes,
      deadlineMs,
      idempotency,
    });
  };
  const runInTime = (ctx: Exchange, context: GatewayContext): Promise<void> => {
    ctx.state.endsAtMs = arrivedAtMs(ctx.req) + deadlineMsOf(ctx);
    return isWrite ? context.turnstile.pass(ctx, () => run(ctx, context)) : run(ctx, context);
  };
  return { method, path, params, query, headers, body, isWrite, ifUnknown, run: runInTime };
}

/** Formats a route path in documentation style: `/v1/locks/{name}`. */
export const writtenPath = (path: string): string => path.replaceAll(/[:*](\w+)/g, '{$1}');

export function addRoutes(router: Router, routes: readonly Route[], context: GatewayContext): void {
  for (const { method, path, run } of routes)
    router[method](path, ctx => run(ctx as never, context));
}
