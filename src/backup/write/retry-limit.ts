import { ClusterError } from '../../common/errors/cluster-error.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { CredentialsError } from '../stores/store.ts';
import { ForkedLogError } from './history-guard.ts';

export const defaultMaxAgeMs = 5 * 60_000;

class RetriesExhaustedError extends StartupError {}

/**
 * Ends the retries of one loop: at a fork, and once it has failed for too long. A backup that kept
 * running would look healthy to its supervisor, and a restart may bring new credentials.
 */
export class RetryLimit {
  readonly #maxAgeMs: number;
  readonly #isEssential: boolean;
  #sinceMs: number | undefined;

  /**
   * If the target stays up to date without the loop, or `maxAgeMs` is 0, only refused credentials
   * count as failures.
   */
  constructor(maxAgeMs: number, { isEssential }: { readonly isEssential: boolean }) {
    this.#maxAgeMs = maxAgeMs || defaultMaxAgeMs;
    this.#isEssential = isEssential && maxAgeMs > 0;
  }

  reset(): void {
    this.#sinceMs = undefined;
  }

  /** Records a failure, and throws if the backup must end. */
  add(error: unknown): void {
    if (error instanceof ForkedLogError || error instanceof RetriesExhaustedError) throw error;
    const isRefusal =
      error instanceof CredentialsError ||
      (error instanceof ClusterError && error.code === 'unauthenticated');
    if (!isRefusal && !this.#isEssential) return;
    this.#sinceMs ??= performance.now();
    if (performance.now() - this.#sinceMs < this.#maxAgeMs) return;
    const problem = isRefusal ? 'the credentials have been refused' : 'every attempt has failed';
    throw new RetriesExhaustedError(
      `${problem} for ${this.#maxAgeMs / 1000} s, so the backup must be restarted: ${(error as Error).message}`,
      { cause: error },
    );
  }
}
