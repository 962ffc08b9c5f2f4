import type { z } from 'zod';
import type { Action, Resource } from '../../machines/contract/permission.ts';
import type { ProblemCode } from '../core/problem.ts';
import type { RequestBody } from '../core/request-body.ts';
import type { ResponseHeader } from '../schemas/headers.ts';
import type * as sharedSchemas from '../schemas/index.ts';

/*
 * `api` describes the HTTP API: its routes, schemas, bodies and errors. It sends no requests.
 * Each route is defined once, in a group of `groups.ts`. The gateway binds a handler to it, the
 * OpenAPI document is generated from it, and `calls/route-call.ts` derives its callers' types.
 */

/** The routes that share an OpenAPI tag. */
export type RouteGroup = {
  readonly tag: string;
  readonly description: string;
  /** Descriptions of the parameters and body fields that several of the routes have. */
  readonly inputs?: Readonly<Record<string, string>>;
  /** The key is the method and path, such as `GET /v1/kv/{key}`. */
  readonly routes: Readonly<Record<string, RouteDefinition>>;
};

export type RouteDefinition = RouteRules & {
  /** The method name in generated clients. It is a public name and must not change. */
  readonly id: string;
  readonly summary: string;
  /** Further details, in Markdown. */
  readonly description?: string;
  /** Descriptions of parameters and body fields, by name. They override those of the group. */
  readonly inputs?: Readonly<Record<string, string>>;
  /** Request bodies that no schema validates, such as raw bytes. */
  readonly rawBody?: Content;
  /**
   * The successful responses, by status. A bare schema describes a JSON body. This is a function
   * because only the OpenAPI document needs the schemas, and building them would slow startup.
   */
  readonly responses: (schemas: Schemas) => Readonly<Record<number, z.ZodType | Response>>;
  /** Headers of successful responses, besides those that every read or write has. */
  readonly responseHeaders?: readonly ResponseHeader[];
  /** Error codes besides those that every route can return. */
  readonly errors?: readonly ProblemCode[];
};

/** The part of a definition that the gateway enforces. Input without a schema is rejected. */
export type RouteRules = {
  readonly permission: RoutePermission;
  /** The path parameters. Their order must match the path. */
  readonly params?: z.ZodObject;
  /** True if the only path parameter may contain slashes. */
  readonly hasSlashes?: boolean;
  readonly query?: z.ZodObject;
  readonly headers?: z.ZodObject;
  readonly body?: RequestBody<unknown>;
  /** True for a replicated write, which accepts an Idempotency-Key and is concurrency-limited. */
  readonly isWrite?: boolean;
  /** True if the query only orders a write, so that its Idempotency-Key does not cover it. */
  readonly retryMayChangeQuery?: boolean;
  /** True if the handler has no effect, and so may run twice. Defaults to true for GET. */
  readonly isRead?: boolean;
  /**
   * True if the route diagnoses a problem, finishes work, deletes or revokes, and so may exceed the
   * gateway's limits. With `perOperation`, its transaction decides. Defaults to true for DELETE.
   */
  readonly isEssential?: boolean | 'perOperation';
  /** The hint to send when the outcome of a request is unknown. */
  readonly retryHint?: string;
};

/**
 * The main permission that a route requires. `perOperation` means that each operation in the body
 * has its own.
 */
export type RoutePermission =
  | 'public'
  | 'authenticated'
  | 'perOperation'
  | { [Of in Resource]: `${Of}:${Action<Of>}` }[Resource];

/** The response schemas that several routes share. */
export type Schemas = typeof sharedSchemas;

/** The schema of a body, by media type. */
type Content = Readonly<Record<string, z.ZodType>>;

export type Response = {
  readonly description?: string;
  readonly content?: Content;
  /** Makes the response a stream of server-sent events: the schema of `data`, by event name. */
  readonly events?: Readonly<Record<string, z.ZodType>>;
};

/** The JSON bodies of a route's successful responses. */
export type JsonResponse<Rules> = Rules extends { responses: (schemas: never) => infer ByStatus }
  ? JsonContent<ByStatus[keyof ByStatus]>
  : never;

type JsonContent<Entry> = Entry extends z.ZodType
  ? z.output<Entry>
  : Entry extends { content: { 'application/json': infer Schema } }
    ? z.output<Schema>
    : never;
