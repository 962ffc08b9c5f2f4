import {
  httpsRequiredMessage,
  type Problem,
  RequestProblem,
  type RequestProblemCode,
  requestProblems,
} from '../../api/core/problem.ts';
import {
  type Advice,
  ClusterError,
  type ClusterErrorCode,
  clusterErrors,
} from '../../common/errors/cluster-error.ts';
import { type SentRequest, toProxyError } from './proxy-error.ts';

/** Converts a gateway's error response to the error that the gRPC backend would throw. */
export function toError(status: number, text: string, request: SentRequest): Error {
  if (text === httpsRequiredMessage) return new ClusterError('refused', text.trim());
  const {
    code = '',
    detail = '',
    hint = '',
    oldest_revision: oldest,
    reason,
    last,
    last_shared: lastShared,
    advice,
  } = parseProblem(text) ?? {};
  if (Object.hasOwn(clusterErrors, code))
    return new ClusterError(code as ClusterErrorCode, detail, { oldest, lastShared, advice });
  // The gateway did not pass the request on, and a retry may succeed.
  if (code === 'tooManyConnections' || code === 'requestTimeout')
    return new ClusterError('overloaded', detail);
  // These statuses can come from a proxy, so the outcome is unknown.
  if (status >= 500 || status === 408) {
    const message = detail || text.slice(0, 200);
    return new ClusterError('outcomeUnknown', `request failed with HTTP ${status}: ${message}`);
  }
  const more = {
    ...(reason === undefined ? {} : { reason }),
    ...(last === undefined ? {} : { last: String(last) }),
  };
  // Other programs have a `code` in their errors too. That of a newer gateway comes with a hint.
  const isProblem = Object.hasOwn(requestProblems, code) || (code !== '' && hint !== '');
  if (isProblem) return new RequestProblem(code as RequestProblemCode, detail, hint, more);
  return toProxyError(status, text, request);
}

/** Explains a `notFound` that the path in the gateway's URL caused. Returns other errors unchanged. */
export function explainWrongPath<Failure>(url: string, error: Failure): Failure | ClusterError {
  if (!(error instanceof RequestProblem) || error.code !== 'notFound') return error;
  const { origin, pathname } = new URL(url);
  // A proxy that serves the gateway below this path would have removed it.
  if (pathname === '/' || !error.message.includes(` matches ${pathname}/v1/`)) return error;
  const message = `the gateway has no API below ${url}; remove the path and use ${origin}, or make your proxy remove it`;
  return new ClusterError('notUnderstood', message);
}

type ProblemBody = Partial<Problem> & {
  readonly oldest_revision?: number;
  readonly reason?: string;
  readonly last?: number;
  readonly last_shared?: number;
  readonly advice?: Advice;
};

function parseProblem(text: string): ProblemBody | undefined {
  try {
    return JSON.parse(text) as ProblemBody;
  } catch {
    return undefined;
  }
}
