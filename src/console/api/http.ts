import {
  type ResponseBody,
  type RouteCall,
  type RouteKey,
  type RouteRequest,
  routeRequest,
} from '../../api/calls/route-request.ts';
import { protectUrl } from '../../api/calls/sent-path.ts';
import type { ProblemCode } from '../../api/core/problem.ts';
import { type Members, parseKeepingText } from '../model/json-text.ts';
import { currentSignIn, session, signOut } from '../state/session.ts';
import { Store } from '../state/store.ts';

/** The gateway's error codes, and those that only the console uses. */
export type ErrorCode =
  ProblemCode | 'disconnected' | 'unsettled' | 'replayed' | 'conflict' | 'queueNotFound';

/** An error response of the gateway, or the lack of a response (code `disconnected`). */
export class ApiError extends Error {
  readonly code: ErrorCode;
  readonly hint: string;
  /** The `code` of the error that a custom state machine threw. */
  readonly reason: string | undefined;
  /** Whether a change may have taken effect despite the error. */
  readonly isOutcomeUnknown: boolean;
  /** Whether the cluster was unavailable or overloaded. */
  readonly isTransient: boolean;

  constructor(
    code: ErrorCode,
    detail: string,
    hint = '',
    { reason, outcome, status = 0 }: Problem = {},
  ) {
    super(detail);
    this.code = code;
    this.hint = hint;
    this.reason = reason;
    this.isOutcomeUnknown = outcome === 'unknown';
    this.isTransient = status === 429 || status >= 500;
  }
}

type Problem = Partial<
  Record<'detail' | 'hint' | 'reason' | 'outcome', string> & { code: ProblemCode; status: number }
>;

const createDisconnectedError = (detail = 'the gateway does not respond'): ApiError =>
  new ApiError('disconnected', detail, '', { outcome: 'unknown' });

export const toApiError = (error: unknown): ApiError =>
  error instanceof ApiError ? error : new ApiError('internal', String(error));

/** False if the latest request got no response from the gateway. */
export const isConnected = new Store(true);

/** Longer than the gateway's default deadline, so that its own error normally arrives first. */
const responseTimeoutMs = 10_000;

type RequestOptions = {
  readonly accept?: string;
  readonly lastEventId?: string | undefined;
  readonly idempotencyKey?: string | undefined;
  /** Replaces the default timeout. */
  readonly signal?: AbortSignal | undefined;
};

/** Sends a request with the caller's token. */
export async function send(
  { method, path, body }: RouteRequest,
  options: RequestOptions = {},
): Promise<Response> {
  const { accept = 'application/json', lastEventId, idempotencyKey, signal } = options;
  const sentToken = currentSignIn.value?.token;
  const signedOut = session.value.signal;
  const headers = {
    Accept: accept,
    'X-Gossip-Raft': '1',
    ...protectUrl(path),
    ...(body === undefined ? {} : { 'Content-Type': 'application/json' }),
    ...(lastEventId === undefined ? {} : { 'Last-Event-ID': lastEventId }),
    ...(idempotencyKey === undefined ? {} : { 'Idempotency-Key': idempotencyKey }),
    ...(sentToken === undefined ? {} : { Authorization: `Bearer ${sentToken}` }),
  };
  // The URL is relative, so that a reverse proxy can serve the gateway below a path.
  const response = await fetch(path.slice(1), {
    method,
    headers,
    cache: 'no-store',
    body: body ?? null,
    signal: AbortSignal.any([signedOut, signal ?? AbortSignal.timeout(responseTimeoutMs)]),
  }).catch(() => {
    if (!signal?.aborted && !signedOut.aborted) isConnected.set(false);
    throw createDisconnectedError();
  });
  const error = response.ok ? undefined : await readProblem(response);
  isConnected.set(error?.code !== 'disconnected');
  if (error === undefined) return response;
  if (response.status === 401 && isConnected.value && !signedOut.aborted) signOut(error.message);
  throw error;
}

async function readProblem(response: Response): Promise<ApiError> {
  const problem: Problem | null = await response.json().catch(() => null);
  // A response without a code comes from a proxy in front of the gateway.
  if (problem?.code === undefined)
    return createDisconnectedError(`a proxy responded with status ${response.status}`);
  return new ApiError(problem.code, problem.detail ?? problem.code, problem.hint, problem);
}

export const readText = (response: Response): Promise<string> =>
  response.text().catch(() => {
    throw createDisconnectedError("the gateway's response broke off");
  });

export const get = async <Body>(
  request: RouteRequest<Body>,
  options?: RequestOptions,
): Promise<Body> => JSON.parse(await readText(await send(request, options)));

/** Like `get`, but the members that hold a user's JSON become strings with the stored text. */
export const getWithText = async <Body>(request: RouteRequest, members: Members): Promise<Body> =>
  parseKeepingText(await readText(await send(request)), members);

/** Reads a route. An action changes the cluster through its `Writer`. */
export const call = <Key extends RouteKey & `GET ${string}`>(
  key: Key,
  inputs: RouteCall<Key>,
  options?: RequestOptions,
): Promise<ResponseBody<Key>> => get(routeRequest(key, inputs), options);
