import {
  httpsRequiredMessage,
  type Problem,
  RequestProblem,
  type RequestProblemCode,
} from '../../api/core/problem.ts';
import {
  ClusterError,
  type ClusterErrorCode,
  clusterErrors,
} from '../../common/errors/cluster-error.ts';

/** Converts a gateway's error response to the error that the gRPC backend would throw. */
export function toError(status: number, text: string): Error {
  if (text === httpsRequiredMessage) return new ClusterError('refused', text.trim());
  const { code = '', detail = '', hint = '' } = parseProblem(text) ?? {};
  if (Object.hasOwn(clusterErrors, code)) return new ClusterError(code as ClusterErrorCode, detail);
  // These statuses can come from a proxy or a connection limit, so the outcome is unknown.
  if (status >= 500 || status === 408) {
    const message = detail || text.slice(0, 200);
    return new ClusterError('outcomeUnknown', `request failed with HTTP ${status}: ${message}`);
  }
  if (code !== '') return new RequestProblem(code as RequestProblemCode, detail, hint);
  return new Error(`the response does not come from a gateway: ${text.slice(0, 200)}`);
}

function parseProblem(text: string): Partial<Problem> | undefined {
  try {
    return JSON.parse(text) as Partial<Problem>;
  } catch {
    return undefined;
  }
}
