import type { z } from 'zod';
import type { Json } from '../core/json-schema.ts';
import type { JsonResponse } from '../routes/definition.ts';
import type * as groups from '../routes/groups.ts';

/*
 * Builds typed requests for the SDK, the CLI and the console. It imports only the types of the route
 * definitions, so that callers load no schemas.
 */

type Routes = (typeof groups)[keyof typeof groups]['routes'];
type KeyOf<Union> = Union extends unknown ? keyof Union & string : never;

/** The method and path of a route, such as `GET /v1/jobs/{id}`. */
export type RouteKey = KeyOf<Routes>;
type Definition<Key extends string> = Key extends unknown
  ? Extract<Routes, Record<Key, unknown>>[Key]
  : never;

/** The routes that accept an idempotency key. */
export type WriteKey = {
  [Key in RouteKey]: Definition<Key> extends { isWrite: true } ? Key : never;
}[RouteKey];

/** The JSON body of a route's successful response. */
export type ResponseBody<Key extends RouteKey> = Json<JsonResponse<Definition<Key>>>;

/** A parameter that is parsed to a number or a boolean may be given as one. */
type Values<Schema> = {
  readonly [Name in keyof z.input<Schema>]:
    | z.input<Schema>[Name]
    | Extract<z.output<Schema>[Name & keyof z.output<Schema>], number | boolean>;
};

export type RouteQuery<Key extends RouteKey> =
  Definition<Key> extends { query: infer Schema } ? Values<Schema> : never;

/** The inputs of a call. `text` is a body that is already serialized. */
export type RouteCall<Key extends RouteKey> = {
  readonly query?: RouteQuery<Key>;
  readonly body?: Definition<Key> extends { body: { schema: infer Schema } }
    ? Json<z.input<Schema>, undefined>
    : never;
  readonly text?: string;
  /**
   * A field of the response, which tells it from that of another program on the same port. Avoid
   * names that many APIs use, such as `id` or `state`. Defaults to `leader`. The console ignores it.
   */
  readonly expects?: KeyOf<ResponseBody<Key>>;
} & (Definition<Key> extends { params: infer Schema }
  ? { readonly params: Values<Schema> }
  : unknown);

/** Undefined parameters are left out. */
export type QueryParameters = Readonly<Record<string, string | number | boolean | undefined>>;

export type RouteRequest<Body = unknown> = {
  readonly key: string;
  readonly params: QueryParameters;
  readonly query: QueryParameters;
  readonly method: string;
  /** The path with its query. */
  readonly path: string;
  readonly body: string | undefined;
  readonly expects: string;
  /** Never set. It carries the type of the response. */
  readonly response?: Body;
};

type AnyCall = Partial<Pick<RouteRequest, 'params' | 'query' | 'expects'>> & {
  readonly body?: unknown;
  readonly text?: string;
};

export function routeRequest<Key extends RouteKey>(
  key: Key,
  call: NoInfer<RouteCall<Key>>,
): RouteRequest<ResponseBody<Key>> {
  const { params = {}, query = {}, text, body, expects = 'leader' } = call as AnyCall;
  const [method, pattern] = splitKey(key);
  const path = pattern.includes('{')
    ? pattern.replace(/\{(\w+)\}/g, (_, name) => encodeURIComponent(params[name] ?? ''))
    : pattern;
  const json = text ?? JSON.stringify(body);
  return { key, params, query, method, path: withQuery(path, query), body: json, expects };
}

const keyParts = new Map<string, readonly [method: string, pattern: string]>();

function splitKey(key: string): readonly [method: string, pattern: string] {
  if (!keyParts.has(key)) keyParts.set(key, key.split(' ') as [string, string]);
  return keyParts.get(key) as [string, string];
}

/** Converts parameters to the strings of a URL's query. */
export function formatParameters(parameters: QueryParameters): Record<string, string> {
  const texts: Record<string, string> = {};
  for (const name of Object.keys(parameters))
    if (parameters[name] !== undefined) texts[name] = String(parameters[name]);
  return texts;
}

export function withQuery(path: string, query: QueryParameters = {}): string {
  const pairs = Object.entries(formatParameters(query));
  return pairs.length === 0 ? path : `${path}?${new URLSearchParams(pairs)}`;
}
