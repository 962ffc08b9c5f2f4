import type { IncomingMessage } from 'node:http';
import { type QueuedRequest, RequestQueue } from './request-queue.ts';

/** Beyond this number, further kinds of requests share one line. */
export const linesMax = 32;

/**
 * Names the line of a request: its method, the first two segments of its path, and whether its
 * connection is new. A burst is mostly of one kind, and needs a connection for each request.
 */
export function nameLine(
  { method, url = '' }: Pick<IncomingMessage, 'method' | 'url'>,
  isNewConnection: boolean,
): string {
  const [resource] = /^(?:\/[^/?]{0,32}){0,2}/.exec(url) ?? [];
  return `${isNewConnection ? 'new' : 'used'} ${method} ${resource}`;
}

/** Queues of requests that take turns, so that a burst in one delays the others little. */
export class RequestLines<Request extends QueuedRequest> {
  /** None is empty. The line whose turn is next comes first. */
  readonly #lines = new Map<string, RequestQueue<Request>>();

  /** `isRemedy` is asked only if the line has a backlog. */
  add(name: string, request: Request, isRemedy: () => boolean): void {
    const key = this.#lines.size < linesMax || this.#lines.has(name) ? name : 'other';
    const line = this.#lines.get(key) ?? new RequestQueue();
    this.#lines.set(key, line);
    line.add(request, line.hasBacklog && isRemedy());
  }

  take(nowMs: number): ReturnType<RequestQueue<Request>['take']> {
    for (const [key, line] of this.#lines) {
      const next = line.take(nowMs);
      if (line.isEmpty || this.#lines.size > 1) this.#lines.delete(key);
      if (!line.isEmpty) this.#lines.set(key, line);
      return next;
    }
    return undefined;
  }
}
