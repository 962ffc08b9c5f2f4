import type { SettleRequest } from '../../../api/jobs/settle-request.ts';
import { mebibyte } from '../../../common/types.ts';
import { jobsPerClaimMax } from '../../../machines/jobs/limits.ts';
import { isTransient } from '../../session/retry.ts';
import type {
  ClaimOptions,
  ClaimWaitOptions,
  DeliveredJob,
  JobBackend,
  SettleResult,
} from '../backend/backend.ts';

type PendingSettle = {
  readonly request: SettleRequest;
  readonly resolve: (result: SettleResult) => void;
  readonly reject: (error: unknown) => void;
};

/** A batch takes no further reports beyond this length, so that it fits into a request. */
const batchMaxLength = mebibyte;

function measureOutput(request: SettleRequest): number {
  if (request.action === 'fail') return request.error.length + (request.stack?.length ?? 0);
  const { result, progress } = request as {
    readonly result?: unknown;
    readonly progress?: unknown;
  };
  try {
    return JSON.stringify(result ?? progress)?.length ?? 0;
  } catch {
    // The backend reports the error to the caller.
    return 0;
  }
}

/**
 * Batches a worker's job reports (complete, fail, heartbeat and others) from one event-loop iteration
 * into one backend call, which also carries the worker's next claim.
 */
export class SettleBatcher {
  readonly #backend: JobBackend;
  readonly #pendingRequests: PendingSettle[] = [];

  constructor(backend: JobBackend) {
    this.#backend = backend;
  }

  /** Claims jobs. Queued requests are sent at once, in the same call. */
  claim(request: ClaimOptions, options: ClaimWaitOptions): Promise<readonly DeliveredJob[]> {
    const batch = this.#takeBatch();
    if (batch.length === 0) return this.#backend.claim(request, options);
    const reports = batch.map(pending => pending.request);
    const { results, jobs } = this.#backend.settleAndClaim(reports, request, options);
    this.#sendBatch(batch, results).catch(() => undefined);
    return jobs;
  }

  /** Queues a request and resolves with its result. Rejects if the backend call fails. */
  submit(request: SettleRequest): Promise<SettleResult> {
    return new Promise((resolve, reject) => {
      this.#pendingRequests.push({ request, resolve, reject });
      if (this.#pendingRequests.length === 1) setImmediate(() => this.#flush());
    });
  }

  #flush(): void {
    while (this.#pendingRequests.length > 0)
      this.#sendBatch(this.#takeBatch()).catch(() => undefined);
  }

  #takeBatch(): readonly PendingSettle[] {
    let count = 0;
    let length = 0;
    for (const { request } of this.#pendingRequests) {
      if (count === jobsPerClaimMax || length >= batchMaxLength) break;
      count += 1;
      length += measureOutput(request);
    }
    return this.#pendingRequests.splice(0, count);
  }

  async #sendBatch(
    batch: readonly PendingSettle[],
    response = this.#backend.settle(batch.map(({ request }) => request)),
  ): Promise<void> {
    try {
      const results = await response;
      for (const [index, { resolve }] of batch.entries()) resolve(results[index] as SettleResult);
    } catch (error) {
      // Retry individually, so that one invalid request does not fail the others. The backend has
      // already retried an outage, and a second rejection would hide an unknown outcome.
      const isOutage = isTransient(error) && error.code !== 'overloaded';
      const retries = batch.length > 1 ? batch : withoutErrorDetails(batch);
      if (retries.length === 0 || isOutage) for (const { reject } of batch) reject(error);
      else await Promise.all(retries.map(pending => this.#sendBatch([pending])));
    }
  }
}

/**
 * Returns the failure reports that have details, without them. An older gateway or the memory quota
 * may refuse the details, which must not cost the report.
 */
const withoutErrorDetails = (batch: readonly PendingSettle[]): PendingSettle[] =>
  batch.flatMap(({ request, ...pending }) => {
    if (request.action !== 'fail') return [];
    const { stack, causes, ...plain } = request;
    return (stack ?? causes) === undefined ? [] : [{ ...pending, request: plain }];
  });
