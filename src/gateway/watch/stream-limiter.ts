import type { ServerResponse } from 'node:http';
import { RequestProblem } from '../../api/core/problem.ts';

type StreamRequest = {
  readonly req: { readonly socket: object };
  readonly res: ServerResponse;
  set(name: string, value: string): void;
};

/** Limits the responses that stay open indefinitely: watches, job events and followed logs. */
export class StreamLimiter {
  readonly max: number;
  #count = 0;
  readonly #countByConnection = new Map<object, number>();

  constructor(max: number) {
    this.max = max;
  }

  get count(): number {
    return this.#count;
  }

  /** The number of connections that carry streams. A socket of the SDK carries many. */
  get connectionCount(): number {
    return this.#countByConnection.size;
  }

  /** Counts the response until it closes. Throws `tooManyConnections` at the limit. */
  admit(ctx: StreamRequest): void {
    if (ctx.res.closed) return;
    if (this.#count >= this.max) {
      // Rejected clients must not use up the connections that are left for other requests.
      ctx.set('Connection', 'close');
      throw new RequestProblem(
        'tooManyConnections',
        `this gateway has reached its limit of ${this.max} open streams`,
        'Close some, use another gateway, or raise limits.httpStreamsMax in the configuration.',
      );
    }
    const { socket } = ctx.req;
    this.#add(socket, 1);
    ctx.res.once('close', () => this.#add(socket, -1));
  }

  #add(connection: object, change: 1 | -1): void {
    const count = (this.#countByConnection.get(connection) ?? 0) + change;
    this.#count += change;
    if (count === 0) this.#countByConnection.delete(connection);
    else this.#countByConnection.set(connection, count);
  }
}
