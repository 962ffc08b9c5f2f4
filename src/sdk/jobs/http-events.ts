import { setTimeout as wait } from 'node:timers/promises';
import { EventSourceParserStream } from 'eventsource-parser/stream';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import type { EventListener, JobNews } from './backend.ts';

const retryMs = 200;
/** The gateway sends a keep-alive comment every 10 s. */
const defaultIdleTimeoutMs = 25_000;
/** Stream control events, which do not describe a job. */
const quiet: ReadonlySet<string> = new Set(['start', 'progress']);

/** Reads a queue's server-sent events and reconnects when the connection fails. */
export class HttpEvents {
  readonly #url: string;
  readonly #listener: EventListener;
  readonly #idleTimeoutMs: number;
  readonly #gone = new AbortController();
  /** The next connection resumes after this event ID. */
  #seen: string | undefined;

  constructor(url: string, listener: EventListener, idleTimeoutMs = defaultIdleTimeoutMs) {
    this.#idleTimeoutMs = idleTimeoutMs;
    this.#url = url;
    this.#listener = listener;
    this.#listen().catch(() => undefined);
  }

  close(): void {
    this.#gone.abort();
  }

  async #listen(): Promise<void> {
    const { signal } = this.#gone;
    while (!signal.aborted) {
      await this.#connect().catch((error: Error) => {
        if (!signal.aborted) this.#listener.failed(error);
      });
      await wait(retryMs);
    }
  }

  async #connect(): Promise<void> {
    const connection = new AbortController();
    const disconnect = (): void => connection.abort();
    const idle = setTimeout(() => {
      const message = `${this.#url} sent nothing for ${this.#idleTimeoutMs} ms; reconnecting`;
      connection.abort(new ClusterError('serverUnreachable', message));
    }, this.#idleTimeoutMs);
    this.#gone.signal.addEventListener('abort', disconnect);
    try {
      await this.#read(connection.signal, () => idle.refresh());
    } finally {
      clearTimeout(idle);
      this.#gone.signal.removeEventListener('abort', disconnect);
    }
  }

  async #read(signal: AbortSignal, onActivity: () => void): Promise<void> {
    const headers = this.#seen === undefined ? {} : { 'last-event-id': this.#seen };
    const response = await fetch(this.#url, { headers, signal });
    if (!response.ok || response.body === null) throw new Error(await response.text());
    const events = response.body
      .pipeThrough(new TextDecoderStream())
      .pipeThrough(new EventSourceParserStream({ onComment: onActivity }));
    for await (const { id, event: state = '', data } of events) {
      onActivity();
      if (state === 'end') {
        this.#seen = undefined;
        throw new Error(`events were missed: ${data}`);
      }
      this.#seen = id ?? this.#seen;
      if (!quiet.has(state)) this.#listener.heard({ state, ...JSON.parse(data) } as JobNews);
    }
  }
}
