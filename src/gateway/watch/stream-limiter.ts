import type { ServerResponse } from 'node:http';
import { RequestProblem } from '../../api/core/problem.ts';

type StreamRequest = { readonly res: ServerResponse; set(name: string, value: string): void };

/** Limits the responses that stay open indefinitely: watches, job events and followed logs. */
export class StreamLimiter {
  readonly max: number;
  #count = 0;

  constructor(max: number) {
    this.max = max;
  }

  get count(): number {
    return this.#count;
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
    this.#count += 1;
    ctx.res.once('close', () => {
      this.#count -= 1;
    });
  }
}
