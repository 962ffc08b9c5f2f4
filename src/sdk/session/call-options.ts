export type CallOptions = {
  /**
   * Cancels the call, which rejects with the signal's reason. A write that was already sent rejects
   * with `outcomeUnknown` instead.
   */
  readonly signal?: AbortSignal | undefined;
  /** Time limit in milliseconds, including retries, up to 600,000. Defaults to the client's. */
  readonly timeoutMs?: number | undefined;
};

export type WriteOptions = CallOptions & {
  /**
   * Makes it safe to repeat the call, for example after `outcomeUnknown` or a restart: calls with
   * the same key take effect once. By default, only the client's own retries are deduplicated.
   */
  readonly idempotencyKey?: string;
};

/** Idempotency keys are kept for at least ten minutes. A later retry could apply a write twice. */
export const timeoutMaxMs = 600_000;
