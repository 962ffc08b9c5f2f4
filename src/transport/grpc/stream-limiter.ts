import type { Http2Session, Http2Stream } from 'node:http2';
import type { Usage } from '../../common/resource-usage.ts';
import { countLateReset } from './stream-resets.ts';

/** The maximum long-lived calls of one method, such as Watch, on one connection. */
export const streamsPerMethodMax = 10_000;
/** The maximum for all methods. It leaves room for keep-alives and write streams beside watches. */
export const streamsPerConnectionMax = 2 * streamsPerMethodMax;
/** A new connection's HTTP/2 setting for concurrent streams, beyond which a client queues calls. */
export const initialConcurrentStreams = 1000;
/** The part of that setting that long-lived calls always leave to short ones. */
const shortCallsMin = 500;
/**
 * The setting grows by this much per round trip. A leader that accepted 10,000 calls in one turn of
 * the event loop would stall for longer than an election timeout.
 */
const growthStep = 1000;

/**
 * Limits the long-lived calls on each connection of one gRPC port, and raises the connection's
 * HTTP/2 setting as they open. A call that the client queues therefore waits only for short calls.
 */
export class StreamLimiter {
  readonly #connections = new Map<Http2Session, ConnectionStreams>();

  /** The use of the limit that any connection is closest to. */
  get usage(): Usage {
    let fullest: Usage = { count: 0, max: streamsPerMethodMax };
    for (const connection of this.#connections.values()) {
      for (const usage of connection.listUsage()) {
        if (usage.count / usage.max > fullest.count / fullest.max) fullest = usage;
      }
    }
    return fullest;
  }

  /** Counts a long-lived call until its stream closes, or returns the reason for refusing it. */
  admit(stream: Http2Stream, method: string): string | undefined {
    const { session } = stream;
    if (session === undefined || session.destroyed) return 'the connection has closed';
    let connection = this.#connections.get(session);
    if (connection === undefined) {
      connection = new ConnectionStreams(session);
      this.#connections.set(session, connection);
      session.once('close', () => this.#connections.delete(session));
    }
    return connection.admit(stream, method);
  }
}

class ConnectionStreams {
  readonly #session: Http2Session;
  readonly #countsByMethod = new Map<string, number>();
  #total = 0;
  #setting = initialConcurrentStreams;
  #isGrowing = false;

  constructor(session: Http2Session) {
    this.#session = session;
  }

  listUsage(): Usage[] {
    return [
      { count: Math.max(0, ...this.#countsByMethod.values()), max: streamsPerMethodMax },
      { count: this.#total, max: streamsPerConnectionMax },
    ];
  }

  admit(stream: Http2Stream, method: string): string | undefined {
    if ((this.#countsByMethod.get(method) ?? 0) >= streamsPerMethodMax)
      return this.#refuse(stream, `${streamsPerMethodMax} open calls of ${method}`);
    if (this.#total >= streamsPerConnectionMax)
      return this.#refuse(stream, `${streamsPerConnectionMax} long-lived calls`);
    this.#add(method, 1);
    stream.once('close', () => {
      this.#add(method, -1);
      // Only a connection with many calls can end enough of them at once.
      if (this.#setting > initialConcurrentStreams) countLateReset(this.#session, stream);
    });
    this.#growIfNeeded();
    return undefined;
  }

  #refuse(stream: Http2Stream, limit: string): string {
    stream.once('close', () => countLateReset(this.#session, stream));
    return `this connection has reached its limit of ${limit}; end some, or open another connection`;
  }

  #add(method: string, change: number): void {
    this.#total += change;
    this.#countsByMethod.set(method, (this.#countsByMethod.get(method) ?? 0) + change);
  }

  /** The setting never shrinks, because the client may have relied on it already. */
  #growIfNeeded(): void {
    // Each call gets room for a successor. node:http2 counts a cancelled stream
    // until the event loop turns, and would refuse a client that replaces all its watches at once.
    const needed = 2 * this.#total + shortCallsMin;
    if (needed <= this.#setting || this.#isGrowing || this.#session.destroyed) return;
    this.#isGrowing = true;
    this.#setting += growthStep;
    this.#session.settings({ maxConcurrentStreams: this.#setting }, () => {
      setImmediate(() => {
        this.#isGrowing = false;
        this.#growIfNeeded();
      });
    });
  }
}
