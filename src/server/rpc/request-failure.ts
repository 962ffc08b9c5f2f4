import type { Refused } from '../../transport/generated/gossipraft/Refused.ts';
import type { ServerContext } from '../core/server-context.ts';
import { createRefusal } from './rejections.ts';

/**
 * Logs an unexpected error of one request and returns the refusal for its client. Clients retry at
 * the next server, so letting the error stop this process would stop the whole cluster.
 */
export function reportFailure(context: ServerContext, error: unknown): Refused {
  context.onRequestError(error);
  return createRefusal(
    'REFUSAL_INTERNAL',
    `${context.nodeId} could not produce a response: ${error}`,
  );
}
