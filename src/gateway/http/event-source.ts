import type { IncomingMessage } from 'node:http';
import type { Problem } from '../../api/core/problem.ts';
import { formatEvent } from '../../api/watch-events.ts';

const reconnectDelayMs = 1000;
/** Sets the delay before a reconnection. It becomes part of the event that follows it. */
export const retryField = `retry:${reconnectDelayMs}\n`;

/** Whether the request asks for server-sent events, as every EventSource does. */
export const acceptsEvents = ({ headers }: IncomingMessage): boolean =>
  headers.accept?.includes('text/event-stream') === true;

/**
 * Returns the response that reports a problem. An EventSource closes for good at any status but 200,
 * so one that resumes gets an `unavailable` event instead, unless the problem is its own fault.
 */
export function toProblemResponse(
  request: IncomingMessage,
  problem: Problem,
): { readonly status: number; readonly type: string; readonly body: string } {
  const { status, code, detail } = problem;
  const id = request.headers['last-event-id'];
  const isResuming = id !== undefined && request.method === 'GET' && acceptsEvents(request);
  if (!isResuming || (status !== 429 && status < 500))
    return { status, type: 'application/problem+json', body: JSON.stringify(problem) };
  // An event without an ID could clear the position that the client has kept.
  const event = formatEvent('unavailable', String(id), { code, detail });
  return { status: 200, type: 'text/event-stream', body: `${retryField}${event}` };
}
