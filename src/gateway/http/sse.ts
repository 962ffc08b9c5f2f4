import { eventText, progressText } from '../../api/watch-events.ts';
import type { WatchName } from '../../machines/runtime/registry.ts';
import type { WatchSubject } from '../watch/shared-watch.ts';
import type { GatewayContext } from './context.ts';
import type { Exchange } from './exchange.ts';
import { EventResponse } from './sse-response.ts';

const retryMs = 1000;
/** Well below the idle timeout of common proxies (60 s in nginx). */
export const pingMs = 10_000;
/** Without X-Accel-Buffering, nginx holds a response back until its buffer is full. */
export const streamHeaders = { 'Cache-Control': 'no-store', 'X-Accel-Buffering': 'no' } as const;

type EventStream<Name extends WatchName> = {
  readonly subject: WatchSubject<Name>;
  /** Behind this revision. */
  readonly after: number;
  /** Also while nothing happens the place is told, not only that somebody is there. */
  readonly tellsProgress: boolean;
  /** What is told first. */
  readonly opening?: string;
};

/** Answers with server-sent events, as long as the connection lives. */
export async function answerEvents<Name extends WatchName>(
  ctx: Exchange,
  { watches }: GatewayContext,
  { subject, after, tellsProgress, opening = '' }: EventStream<Name>,
): Promise<EventResponse> {
  ctx.respond = false;
  const { res } = ctx;
  res.writeHead(200, { 'Content-Type': 'text/event-stream', ...streamHeaders });
  const reader = new EventResponse(res, after);
  // Whoever has hung up while the newest revision was asked for says it no more.
  if (ctx.method === 'HEAD' || res.closed) {
    res.end();
    return reader;
  }
  reader.write(`retry:${retryMs}\n\n${eventText('start', after, { after })}${opening}`);
  const pinging = setInterval(() => {
    if (tellsProgress) reader.write(progressText(reader.seen));
    else reader.ping();
  }, pingMs);
  // It may be gone before it has been let in.
  let leave: (() => void) | undefined;
  res.once('close', () => {
    clearInterval(pinging);
    leave?.();
  });
  leave = await watches.join(subject, reader);
  if (res.closed) leave();
  return reader;
}

/** The same, behind what was seen; or from now on. */
export async function answerEventsFrom<Name extends WatchName>(
  ctx: Exchange,
  context: GatewayContext,
  stream: Omit<EventStream<Name>, 'after'>,
  { seen, deadlineMs }: { readonly seen: number | undefined; readonly deadlineMs: number },
): Promise<void> {
  context.streams.admit(ctx);
  const newest = context.watches.newestRevision(stream.subject.machine, deadlineMs);
  // Who comes back while nobody leads is not sent away for that.
  const looked = newest.catch(() => undefined);
  const after = seen ?? (await newest);
  const reader = await answerEvents(ctx, context, { ...stream, after });
  endOfFuture(reader, seen, await looked);
}

/** Of another cluster, or of one that has begun anew: it would wait for what never comes. */
function endOfFuture(
  reader: EventResponse,
  seen: number | undefined,
  newest: number | undefined,
): void {
  if (seen === undefined || newest === undefined || seen <= newest) return;
  reader.end('future', `revision ${seen} is not there yet; the newest is ${newest}`);
}
