import type { EventSourceMessage } from 'eventsource-parser';
import { ClusterError, isAccessError } from '../../../common/errors/cluster-error.ts';
import type { GatewayPool } from '../../session/gateway-pool.ts';
import { isTransient, withCause } from '../../session/retry.ts';
import type { Session } from '../../session/session.ts';
import type { EventListener, StreamEvent } from './backend.ts';

/** Stream control events, which do not describe a job. */
const controlEvents: ReadonlySet<string> = new Set(['start', 'progress']);

/** Passes a queue's server-sent events to a listener, until it is closed or access is denied. */
export class HttpEvents {
  readonly #session: Session<GatewayPool>;
  readonly #path: string;
  readonly #listener: EventListener;
  readonly #idleTimeoutMs: number | undefined;
  readonly #closeController = new AbortController();
  /** The next connection resumes after this event ID. */
  #lastEventId: string | undefined;

  constructor(
    session: Session<GatewayPool>,
    path: string,
    listener: EventListener,
    { idleTimeoutMs }: { readonly idleTimeoutMs?: number } = {},
  ) {
    this.#session = session;
    this.#path = path;
    this.#listener = listener;
    this.#idleTimeoutMs = idleTimeoutMs;
    // The listener has received the error that ends the stream.
    this.#listen().catch(() => undefined);
  }

  close(): void {
    this.#closeController.abort();
  }

  async #listen(): Promise<void> {
    const { signal } = this.#closeController;
    const options = { signal, timeoutMs: Number.POSITIVE_INFINITY };
    for await (const event of this.#session.follow(options, pool => this.#read(pool))) {
      signal.throwIfAborted();
      try {
        this.#deliver(event);
      } catch (error) {
        this.#listener.onError(error as Error);
      }
    }
  }

  #deliver({ id, event: state = '', data }: EventSourceMessage): void {
    this.#lastEventId = id ?? this.#lastEventId;
    if (state === 'start') this.#listener.onOpen?.();
    if (controlEvents.has(state)) return;
    this.#listener.onEvent({ state, ...JSON.parse(data) } as StreamEvent);
  }

  /** Yields the events of one connection, and reports its failure. */
  async *#read(pool: GatewayPool): AsyncGenerator<EventSourceMessage, void> {
    const { signal } = this.#closeController;
    const options = {
      expects: 'start',
      lastEventId: this.#lastEventId,
      idleTimeoutMs: this.#idleTimeoutMs,
    };
    let hasStarted = false;
    try {
      for await (const event of pool.stream(this.#path, signal, options)) {
        hasStarted = true;
        yield event;
      }
    } catch (error) {
      signal.throwIfAborted();
      // The gateway cannot continue from the last event, for example after compaction.
      const hasGap = hasStarted && !isTransient(error) && !isAccessError(error);
      if (hasGap) this.#lastEventId = undefined;
      this.#listener.onError(hasGap ? toGapError(error as Error) : (error as Error));
      // Only denied access is final. After a return, the session opens the next connection too.
      if (isAccessError(error) || this.#session.canReopen(error)) throw error;
    }
  }
}

function toGapError(cause: Error): ClusterError {
  const code = cause instanceof ClusterError ? cause.code : 'notUnderstood';
  return withCause(new ClusterError(code, `events were missed: ${cause.message}`), cause);
}
