import { ClusterError } from '../../../common/errors/cluster-error.ts';
import { StartupError } from '../../../common/errors/startup-error.ts';
import { ForkedLogError } from './history-guard.ts';
import { CredentialsError } from './store.ts';

export const defaultMaxAgeMs = 5 * 60_000;

class StaleCredentialsError extends StartupError {}

/** Ends the retries of one loop: at a fork, and once credentials have been refused for too long. */
export class RetryLimit {
  readonly #limitMs: number;
  #sinceMs: number | undefined;

  constructor(maxAgeMs: number) {
    this.#limitMs = maxAgeMs || defaultMaxAgeMs;
  }

  reset(): void {
    this.#sinceMs = undefined;
  }

  /** Records a failure, and throws if only a new target or a new environment can help. */
  add(error: unknown): void {
    if (error instanceof ForkedLogError || error instanceof StaleCredentialsError) throw error;
    const isRefusal =
      error instanceof CredentialsError ||
      (error instanceof ClusterError && error.code === 'unauthenticated');
    if (!isRefusal) return;
    this.#sinceMs ??= performance.now();
    if (performance.now() - this.#sinceMs < this.#limitMs) return;
    throw new StaleCredentialsError(
      `the credentials have been refused for ${this.#limitMs / 1000} s, so the backup must be restarted: ${error.message}`,
      { cause: error },
    );
  }
}
