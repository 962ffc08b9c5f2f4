import { AbortScope } from '../../common/platform/abort.ts';
import { GrowingTimeout } from '../../common/platform/growing-timeout.ts';
import { StallDetector, type StallOptions } from './stall-detector.ts';

const attemptTimeoutMs = 1000;
/** The first limit for a server that has just claimed to lead. Each attempt costs it a log entry. */
const leaderAttemptTimeoutMs = 4000;

export type AttemptLimits = { readonly timeoutMs: number; readonly signal: AbortSignal };

/**
 * Limits the attempts to connect to the leader. Waiting for a dead server would delay a failover, so
 * only one that claims to lead gets more time, and only until it has a successor.
 */
export class ConnectAttempts {
  readonly #options: StallOptions;
  readonly #closed: AbortSignal;
  readonly #leaderTimeout = new GrowingTimeout(leaderAttemptTimeoutMs);

  constructor(options: StallOptions, closed: AbortSignal) {
    this.#options = options;
    this.#closed = closed;
  }

  async run<Result>(
    server: string,
    connect: (limits: AttemptLimits) => Promise<Result>,
  ): Promise<Result> {
    if (server !== this.#options.finder.leader)
      return connect({ timeoutMs: attemptTimeoutMs, signal: this.#closed });
    const attempt = new AbortScope(this.#closed);
    const detector = new StallDetector(this.#options, () => attempt.abort());
    detector.watchForSuccessor(server);
    try {
      return await this.#leaderTimeout.run(timeoutMs =>
        connect({ timeoutMs, signal: attempt.signal }),
      );
    } finally {
      detector.stop();
      attempt.detach();
    }
  }
}
