import { createParser, type EventSourceMessage } from 'eventsource-parser';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { startTimer } from '../../common/platform/response-timer.ts';
import type { GatewayFetch } from './gateway-fetch.ts';
import { toError } from './http-error.ts';

/** The gateway sends a keep-alive comment every 10 s. */
const defaultIdleTimeoutMs = 25_000;

export type StreamResponse = Omit<Awaited<ReturnType<GatewayFetch>>, 'headers'> & {
  /** Whether the stream shares a connection, which detects silence itself. */
  readonly isMonitored?: boolean;
};
export type StreamFetch = (...request: Parameters<GatewayFetch>) => Promise<StreamResponse>;

export type EventStreamOptions = {
  readonly send: StreamFetch;
  readonly signal: AbortSignal;
  /** The stream resumes after this event. */
  readonly lastEventId?: string | undefined;
  /** The connection fails after this many milliseconds without data. Defaults to 25,000. */
  readonly idleTimeoutMs?: number | undefined;
  /** Replaces `idleTimeoutMs` until the first data arrives. */
  readonly connectTimeoutMs?: number | undefined;
  /** Called whenever data arrives, even a part of an event. */
  readonly onData?: () => void;
  /** Receives each comment. If it throws, the stream fails. */
  readonly onComment?: (comment: string) => void;
};

/**
 * Reads the server-sent events of one connection. It reads from the socket only when the caller
 * asks for an event, so a slow caller slows the gateway down instead of filling memory. Throws
 * `serverUnreachable` if the gateway falls silent.
 */
export async function* readEventStream(
  url: string,
  path: string,
  options: EventStreamOptions,
): AsyncGenerator<EventSourceMessage, void> {
  const { send, signal, lastEventId, onComment, idleTimeoutMs = defaultIdleTimeoutMs } = options;
  const connection = new AbortController();
  const disconnect = (): void => connection.abort();
  const startIdleTimer = (limitMs: number): (() => void) =>
    startTimer(limitMs, () => {
      const message = `${url}${path} sent nothing for ${limitMs} ms`;
      connection.abort(new ClusterError('serverUnreachable', message));
    });
  signal.throwIfAborted();
  signal.addEventListener('abort', disconnect);
  let stopIdleTimer = startIdleTimer(options.connectTimeoutMs ?? idleTimeoutMs);
  try {
    const headers = lastEventId === undefined ? {} : { 'last-event-id': lastEventId };
    const response = await send(`${url}${path}`, { headers, signal: connection.signal });
    if (!response.ok || response.body === null)
      throw toError(response.status, await response.text(), { url, path });
    const events: EventSourceMessage[] = [];
    const parser = createParser({ onEvent: event => events.push(event), onComment });
    const decoder = new TextDecoder();
    for await (const chunk of response.body) {
      // Time that the caller spends on an event is not silence of the gateway.
      stopIdleTimer();
      options.onData?.();
      parser.feed(decoder.decode(chunk, { stream: true }));
      yield* events.splice(0);
      if (!response.isMonitored) stopIdleTimer = startIdleTimer(idleTimeoutMs);
    }
  } finally {
    stopIdleTimer();
    signal.removeEventListener('abort', disconnect);
    disconnect();
  }
}
