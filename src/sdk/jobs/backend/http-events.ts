import { setTimeout as wait } from 'node:timers/promises';
import { isAccessError } from '../../../common/errors/cluster-error.ts';
import { readEventStream } from '../../http/event-stream.ts';
import { createGatewayFetch, type GatewayFetch } from '../../http/gateway-fetch.ts';
import { toError } from '../../http/http-error.ts';
import type { EventListener, StreamEvent } from './backend.ts';

const reconnectDelayMs = 200;
/** Stream control events, which do not describe a job. */
const controlEvents: ReadonlySet<string> = new Set(['start', 'progress']);

type HttpEventsOptions = { readonly idleTimeoutMs?: number; readonly send?: GatewayFetch };

/** Reads a queue's server-sent events and reconnects when the connection fails. */
export class HttpEvents {
  /** Each connection uses the next URL. */
  readonly #urls: readonly string[];
  #connectionCount = 0;
  readonly #send: GatewayFetch;
  readonly #listener: EventListener;
  readonly #idleTimeoutMs: number | undefined;
  readonly #closeController = new AbortController();
  /** The next connection resumes after this event ID. */
  #lastEventId: string | undefined;

  constructor(
    urls: readonly string[],
    listener: EventListener,
    { idleTimeoutMs, send = createGatewayFetch({}) }: HttpEventsOptions = {},
  ) {
    this.#send = send;
    this.#idleTimeoutMs = idleTimeoutMs;
    this.#urls = urls;
    this.#listener = listener;
    this.#listen().catch(() => undefined);
  }

  close(): void {
    this.#closeController.abort();
  }

  async #listen(): Promise<void> {
    const { signal } = this.#closeController;
    while (!signal.aborted) {
      await this.#read().catch((error: Error) => {
        if (!signal.aborted) this.#listener.onError(error);
        if (isAccessError(error)) this.close();
      });
      await wait(reconnectDelayMs);
    }
  }

  async #read(): Promise<void> {
    const url = this.#urls[this.#connectionCount % this.#urls.length] ?? '';
    this.#connectionCount += 1;
    const events = readEventStream(url, {
      send: this.#send,
      signal: this.#closeController.signal,
      lastEventId: this.#lastEventId,
      idleTimeoutMs: this.#idleTimeoutMs,
    });
    for await (const { id, event: state = '', data } of events) {
      if (state === 'end') {
        this.#lastEventId = undefined;
        const error = toError(200, data);
        throw isAccessError(error) ? error : new Error(`events were missed: ${data}`);
      }
      this.#lastEventId = id ?? this.#lastEventId;
      if (state === 'start') this.#listener.onOpen?.();
      if (!controlEvents.has(state))
        this.#listener.onEvent({ state, ...JSON.parse(data) } as StreamEvent);
    }
  }
}
