import { system } from '../../../common/platform/system.ts';
import type { AttachedWork__Output as AttachedWork } from '../../../transport/generated/gossipraft/AttachedWork.ts';
import type { Refused } from '../../../transport/generated/gossipraft/Refused.ts';
import type { WorkRequest__Output as WorkRequest } from '../../../transport/generated/gossipraft/WorkRequest.ts';
import type { ServerContext } from '../../core/server-context.ts';
import type { StreamHandler } from '../handlers.ts';

/**
 * The open Work streams of a server, to which it passes the requests that are attached to writes.
 * Only a stream's client knows its key, so such a request counts as sent on that stream. Requests
 * for a closed stream are dropped: the client resends its claims when it reconnects.
 */
export class WorkStreams {
  readonly #handlersByKey = new Map<string, StreamHandler<WorkRequest>>();

  /** Returns the stream's key. */
  add(handler: StreamHandler<WorkRequest>): string {
    const key = system.randomUUID();
    this.#handlersByKey.set(key, handler);
    return key;
  }

  delete(key: string): void {
    this.#handlersByKey.delete(key);
  }

  handle(work: readonly AttachedWork[]): void {
    for (const { streamKey, request } of work)
      if (request !== null) this.#handlersByKey.get(streamKey)?.handle(request);
  }

  reject(work: readonly AttachedWork[], refusal: Refused): void {
    for (const { streamKey, request } of work)
      if (request !== null) this.#handlersByKey.get(streamKey)?.reject(request, refusal);
  }
}

const streamsByServer = new WeakMap<ServerContext, WorkStreams>();

/** Network and local calls share them: an embedded gateway writes locally and claims over gRPC. */
export function getWorkStreams(context: ServerContext): WorkStreams {
  const streams = streamsByServer.get(context) ?? new WorkStreams();
  streamsByServer.set(context, streams);
  return streams;
}
