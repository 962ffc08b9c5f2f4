import { formatEvent, formatProgress } from '../../api/watch-events.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import type { ReadOptions } from '../../client/read/query.ts';
import { isAccessError } from '../../common/errors/cluster-error.ts';
import type { WatchName } from '../../machines/runtime/registry.ts';
import type { WatchSubject } from '../watch/paced-watch.ts';
import { confirmAccess } from './access.ts';
import type { GatewayContext } from './context.ts';
import { retryField } from './event-source.ts';
import type { Exchange } from './exchange.ts';
import { holdForRequest } from './request-buffers.ts';
import { SseResponse } from './sse-response.ts';
import { keepStreamAlive } from './stream-keep-alive.ts';

const leaderCheckTimeoutMs = 1000;
/** Without X-Accel-Buffering, nginx holds a response back until its buffer is full. */
export const streamHeaders = { 'X-Accel-Buffering': 'no' } as const;

type EventStream<Name extends WatchName> = {
  readonly subject: WatchSubject<Name>;
  /** The stream starts after this revision. */
  readonly after: number;
  /** Sends periodic `progress` events instead of keep-alive comments. */
  readonly sendsProgress: boolean;
  /** Further members of the `start` event. */
  readonly startFields?: object;
  /** Encoded events to send right after the `start` event. */
  readonly initialEvents?: string;
};

/**
 * A read that requires the same permission as a watch. It checks access before the stream starts.
 */
export type AccessProbe = (
  caller: ClusterClient,
  options: ReadOptions,
  timeoutMs: number,
) => Promise<unknown>;

/** Streams server-sent events until the connection closes. */
export async function streamEvents<Name extends WatchName>(
  ctx: Exchange,
  context: GatewayContext,
  { subject, after, sendsProgress, startFields, initialEvents = '' }: EventStream<Name>,
): Promise<SseResponse> {
  ctx.respond = false;
  ctx.status = 200;
  const { res } = ctx;
  res.writeHead(200, { 'Content-Type': 'text/event-stream', ...streamHeaders });
  const seen = subject.bounds?.quietThrough ?? after;
  const reader = new SseResponse(res, seen, holdForRequest(ctx, 'response'));
  // If the client disconnected during the revision lookup, `close` will not fire again.
  if (ctx.method === 'HEAD' || res.closed) {
    res.end();
    return reader;
  }
  reader.write(
    `${retryField}${formatEvent('start', after, { after, ...startFields })}${initialEvents}`,
  );
  const formatPing = sendsProgress ? () => formatProgress(reader.seen) : undefined;
  // A socket sends the comments once for all its streams.
  if (ctx.state.callBody === undefined)
    res.once(
      'close',
      keepStreamAlive(context, text => reader.write(text), formatPing),
    );
  const unsubscribe = await context.watches.join(context.client, subject, reader);
  if (res.closed) unsubscribe();
  else res.once('close', unsubscribe);
  return reader;
}

/** Streams the events after revision `seen`, or after the current revision if it is undefined. */
export async function streamEventsFrom<Name extends WatchName>(
  ctx: Exchange,
  context: GatewayContext,
  { probe, ...stream }: Omit<EventStream<Name>, 'after'> & { readonly probe: AccessProbe },
  { seen, deadlineMs }: { readonly seen: number | undefined; readonly deadlineMs: number },
): Promise<void> {
  // The read that has found a tail's bounds needs the same permission, and has told the end.
  const lastSeq = stream.subject.bounds?.lastSeq;
  // Check the caller's permission first. The servers also authorize the watch, but by then the HTTP
  // status and buffered events would have been sent.
  if (lastSeq === undefined)
    await confirmAccess(context, caller => runAccessProbe(caller, probe, deadlineMs));
  context.streams.admit(ctx);
  const newestRevision =
    lastSeq === undefined
      ? context.watches.newestRevision(context.client, stream.subject, deadlineMs)
      : Promise.resolve(lastSeq);
  // A resuming client does not need the current revision, so it can reconnect without a leader.
  const optionalNewestRevision = newestRevision.catch(() => undefined);
  const startRevision = seen ?? (await newestRevision);
  const reader = await streamEvents(ctx, context, { ...stream, after: startRevision });
  endIfFutureRevision(reader, seen, await optionalNewestRevision);
}

/**
 * Runs the read that checks a caller's permission to watch. It prefers the leader, which has the
 * latest permissions, but falls back to another server so that streams can resume without a leader.
 */
async function runAccessProbe(
  caller: ClusterClient,
  probe: AccessProbe,
  timeoutMs: number,
): Promise<void> {
  try {
    await probe(caller, { consistency: 'lease' }, Math.min(timeoutMs, leaderCheckTimeoutMs));
  } catch (error) {
    if (isAccessError(error)) throw error;
    await probe(caller, { consistency: 'local' }, timeoutMs);
  }
}

/**
 * Ends a stream that resumes from a future revision, such as one from another or a re-created
 * cluster. The client would otherwise wait indefinitely.
 */
function endIfFutureRevision(
  reader: SseResponse,
  lastSeenRevision: number | undefined,
  newestRevision: number | undefined,
): void {
  if (
    lastSeenRevision === undefined ||
    newestRevision === undefined ||
    lastSeenRevision <= newestRevision
  )
    return;
  reader.end(
    'future',
    `revision ${lastSeenRevision} does not exist yet; the latest is ${newestRevision}`,
  );
}
