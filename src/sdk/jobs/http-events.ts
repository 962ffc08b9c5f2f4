import { setTimeout as wait } from 'node:timers/promises';
import { EventSourceParserStream } from 'eventsource-parser/stream';
import { ClusterError, isAccessError } from '../../common/errors/cluster-error.ts';
import type { EventListener, QueueEvent } from './backend.ts';
import type { GatewayFetch } from './gateway-fetch.ts';
import { toError } from './http-error.ts';

const retryMs = 200;
/**
 * The event stream is reconnected after this long without data. The gateway sends a keep-alive
 * comment every 10 s.
 */
const defaultIdleTimeoutMs = 25_000;
/** Stream control events, which do not describe a job. */
const controlEvents: ReadonlySet<string> = new Set(['start', 'progress']);

type Options = { readonly idleTimeoutMs?: number; readonly send?: GatewayFetch };

/** Reads a queue's server-sent events and reconnects when the connection fails. */
export class HttpEvents {
  readonly #url: string;
  readonly #send: GatewayFetch;
  readonly #listener: EventListener;
  readonly #idleTimeoutMs: number;
  readonly #closed = new AbortController();
  /** The next connection resumes after this event ID. */
  #lastEventId: string | undefined;

  constructor(
    url: string,
    listener: EventListener,
    { idleTimeoutMs = defaultIdleTimeoutMs, send = fetch }: Options = {},
  ) {
    this.#send = send;
    this.#idleTimeoutMs = idleTimeoutMs;
    this.#url = url;
    this.#listener = listener;
    this.#listen().catch(() => undefined);
  }

  close(): void {
    this.#closed.abort();
  }

  async #listen(): Promise<void> {
    const { signal } = this.#closed;
    while (!signal.aborted) {
      await this.#connect().catch((error: Error) => {
        if (!signal.aborted) this.#listener.onError(error);
        if (isAccessError(error)) this.close();
      });
      await wait(retryMs);
    }
  }

  async #connect(): Promise<void> {
    const connection = new AbortController();
    const disconnect = (): void => connection.abort();
    const idleTimer = setTimeout(() => {
      const message = `${this.#url} sent nothing for ${this.#idleTimeoutMs} ms; reconnecting`;
      connection.abort(new ClusterError('serverUnreachable', message));
    }, this.#idleTimeoutMs);
    this.#closed.signal.addEventListener('abort', disconnect);
    try {
      await this.#read(connection.signal, () => idleTimer.refresh());
    } finally {
      clearTimeout(idleTimer);
      this.#closed.signal.removeEventListener('abort', disconnect);
    }
  }

  async #read(signal: AbortSignal, onActivity: () => void): Promise<void> {
    const headers = this.#lastEventId === undefined ? {} : { 'last-event-id': this.#lastEventId };
    const response = await this.#send(this.#url, { headers, signal });
    if (!response.ok || response.body === null)
      throw toError(response.status, await response.text());
    const events = response.body
      .pipeThrough(new TextDecoderStream())
      .pipeThrough(new EventSourceParserStream({ onComment: onActivity }));
    for await (const { id, event: state = '', data } of events) {
      onActivity();
      if (state === 'end') {
        this.#lastEventId = undefined;
        const error = toError(response.status, data);
        throw isAccessError(error) ? error : new Error(`events were missed: ${data}`);
      }
      this.#lastEventId = id ?? this.#lastEventId;
      if (!controlEvents.has(state))
        this.#listener.onEvent({ state, ...JSON.parse(data) } as QueueEvent);
    }
  }
}
