/* The rules of `POST /v1/calls`, which carries several independent calls in one request. */

/** The routes that may share a request. Each responds with JSON and needs no header of its own. */
export const shareableRoutes: readonly string[] = [
  'POST /v1/txn',
  'POST /v1/jobs',
  'GET /v1/kv',
  'GET /v1/entries',
  'POST /v1/machines/{machine}/queries/{query}',
];

/** Their responses have this header, and the SDK shares requests only at an endpoint that has sent it. */
export const sharedCallsHeader = 'X-Shared-Calls';
export const sharedCallsMax = 64;
/** A quarter of nginx's default limit for a body. */
export const sharedRequestMaxBytes = 256 * 1024;
/** A read with a longer response must be repeated alone, where it delays no other call. */
export const sharedReadMaxLength = 32 * 1024;
/** The status of such a read: See Other. */
export const repeatAloneStatus = 303;

export type SharedCall = {
  readonly method: string;
  /** The path with its query. */
  readonly path: string;
  /** JSON as a string, so that a retry in its own request has the same bytes. */
  readonly body?: string | undefined;
  readonly deadlineMs?: number | undefined;
  readonly idempotencyKey?: string | undefined;
};

/** `call` is the position in the request. */
export type CallResult = { readonly call: number; readonly status: number; readonly body: unknown };
