import {
  type ResponseBody,
  type RouteCall,
  type RouteKey,
  type RouteRequest,
  routeRequest,
} from '../../api/calls/route-request.ts';
import { protectUrl } from '../../api/calls/sent-path.ts';
import { signOut, token } from '../state/session.ts';
import { Store } from '../state/store.ts';

/** An error response of the gateway, or the lack of a response (code `disconnected`). */
export class ApiError extends Error {
  readonly code: string;
  readonly hint: string;
  /** The `code` of the error that a custom state machine threw. */
  readonly reason: string | undefined;

  constructor(code: string, detail: string, hint = '', reason?: string) {
    super(detail);
    this.code = code;
    this.hint = hint;
    this.reason = reason;
  }
}

export const toApiError = (error: unknown): ApiError =>
  error instanceof ApiError ? error : new ApiError('internal', String(error));

/** False if the latest request got no response from the gateway. */
export const isConnected = new Store(true);

/** Longer than the gateway's default deadline, so that its own error normally arrives first. */
const responseTimeoutMs = 10_000;

type RequestOptions = {
  readonly accept?: string;
  readonly lastEventId?: string | undefined;
  /** Replaces the default timeout. */
  readonly signal?: AbortSignal;
};

/** Sends a request with the caller's token. */
export async function send(
  { method, path, body }: RouteRequest,
  options: RequestOptions = {},
): Promise<Response> {
  const { accept = 'application/json', lastEventId, signal } = options;
  const sentToken = token.value;
  const headers = {
    Accept: accept,
    'X-Gossip-Raft': '1',
    ...protectUrl(path),
    ...(body === undefined ? {} : { 'Content-Type': 'application/json' }),
    ...(lastEventId === undefined ? {} : { 'Last-Event-ID': lastEventId }),
    ...(sentToken === undefined ? {} : { Authorization: `Bearer ${sentToken}` }),
  };
  // The URL is relative, so that a reverse proxy can serve the gateway below a path.
  const response = await fetch(path.slice(1), {
    method,
    headers,
    cache: 'no-store',
    body: body ?? null,
    signal: signal ?? AbortSignal.timeout(responseTimeoutMs),
  }).catch(() => {
    if (!signal?.aborted) isConnected.set(false);
    const hint = method === 'GET' ? '' : 'The change may still take effect.';
    throw new ApiError('disconnected', 'the gateway does not respond', hint);
  });
  const error = response.ok ? undefined : await readProblem(response);
  isConnected.set(error?.code !== 'disconnected');
  if (error === undefined) return response;
  if (response.status === 401 && isConnected.value && token.value === sentToken)
    signOut(error.message);
  throw error;
}

async function readProblem(response: Response): Promise<ApiError> {
  const problem: Partial<Record<'code' | 'detail' | 'hint' | 'reason', string>> | null =
    await response.json().catch(() => null);
  // A response without a code comes from a proxy in front of the gateway.
  if (problem?.code === undefined) {
    return new ApiError('disconnected', `a proxy responded with status ${response.status}`);
  }
  return new ApiError(problem.code, problem.detail ?? problem.code, problem.hint, problem.reason);
}

export const get = async <Body>(
  request: RouteRequest<Body>,
  options?: RequestOptions,
): Promise<Body> => parseJson(await (await send(request, options)).text());

export const call = <Key extends RouteKey>(
  key: Key,
  inputs: RouteCall<Key>,
  options?: RequestOptions,
): Promise<ResponseBody<Key>> => get(routeRequest(key, inputs), options);

const { rawJSON } = JSON as { rawJSON?: (text: string) => unknown };

/**
 * Parses JSON. If the browser supports it, a number that a double would change, such as a 64-bit ID
 * in a payload, becomes an object that `JSON.stringify` prints as the original text.
 */
export const parseJson = <Value>(text: string): Value =>
  JSON.parse(text, (_, value: unknown, context?: { readonly source?: string }) =>
    typeof value === 'number' && context?.source !== undefined && context.source !== `${value}`
      ? (rawJSON?.(context.source) ?? value)
      : value,
  );
