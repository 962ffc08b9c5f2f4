import { system } from '../../../common/platform/system.ts';
import { mebibyte } from '../../../common/types.ts';
import { jobsPerClaimMax } from '../../../machines/jobs/limits.ts';
import { isTransient } from '../../session/retry.ts';

type Pending<Request, Result> = {
  readonly request: Request;
  readonly resolve: (result: Result) => void;
  readonly reject: (error: unknown) => void;
};

type BatchRules<Request, Result> = {
  /** Returns one result per request, in order. */
  send(requests: readonly Request[]): Promise<readonly Result[]>;
  /** Reports wait for the next batch while this many are unanswered. Defaults to no limit. */
  readonly inFlightMax?: number;
  /** Estimates the length of a request's user data. */
  measure(request: Request): number;
  /** Returns a request to try instead of one that was refused on its own, if there is one. */
  simplify?(request: Request): Request | undefined;
  /** Consecutive requests of one group stay in one batch, if they fit. */
  getGroup?(request: Request): unknown;
};

/** A batch takes no further reports beyond this length, so that it fits into a request. */
const batchMaxLength = mebibyte;

/** Sends a worker's reports from one event-loop iteration in one backend call. */
export class ReportBatcher<Request, Result> {
  readonly #rules: BatchRules<Request, Result>;
  readonly #pendingRequests: Pending<Request, Result>[] = [];
  #inFlightCount = 0;

  constructor(rules: BatchRules<Request, Result>) {
    this.#rules = rules;
  }

  /** Queues a request and resolves with its result. Rejects if the backend call fails. */
  submit(request: Request): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#pendingRequests.push({ request, resolve, reject });
      if (this.#pendingRequests.length === 1) system.setImmediate(() => this.#flush());
    });
  }

  /** Sends the next batch at once, with another call. Returns undefined if nothing is queued. */
  sendWith<Call extends { readonly results: Promise<readonly Result[]> }>(
    send: (requests: readonly Request[]) => Call,
  ): Call | undefined {
    const batch = this.#takeBatch();
    if (batch.length === 0) return undefined;
    const call = send(batch.map(pending => pending.request));
    this.#sendBatch(batch, call.results).catch(() => undefined);
    return call;
  }

  #flush(): void {
    const { inFlightMax = Number.POSITIVE_INFINITY } = this.#rules;
    const onAnswered = (): void => {
      this.#inFlightCount -= 1;
      if (this.#pendingRequests.length > 0) system.setImmediate(() => this.#flush());
    };
    while (this.#pendingRequests.length > 0 && this.#inFlightCount < inFlightMax) {
      this.#inFlightCount += 1;
      this.#sendBatch(this.#takeBatch()).then(onAnswered, onAnswered);
    }
  }

  #takeBatch(): readonly Pending<Request, Result>[] {
    let count = 0;
    let length = 0;
    for (const { request } of this.#pendingRequests) {
      if (count === jobsPerClaimMax || length >= batchMaxLength) break;
      count += 1;
      length += this.#rules.measure(request);
    }
    return this.#pendingRequests.splice(0, this.#findGroupStart(count) || count);
  }

  #findGroupStart(index: number): number {
    const { getGroup } = this.#rules;
    const member = this.#pendingRequests[index];
    if (getGroup === undefined || member === undefined) return index;
    const group = getGroup(member.request);
    return this.#pendingRequests.findIndex(({ request }) => getGroup(request) === group);
  }

  async #sendBatch(
    batch: readonly Pending<Request, Result>[],
    response = this.#rules.send(batch.map(({ request }) => request)),
  ): Promise<void> {
    try {
      const results = await response;
      for (const [index, { resolve }] of batch.entries()) resolve(results[index] as Result);
    } catch (error) {
      // Retry individually, so that one invalid request does not fail the others. The backend has
      // already retried an outage, and a second rejection would hide an unknown outcome.
      const isOutage = isTransient(error) && error.code !== 'overloaded';
      const retries = batch.length > 1 ? batch : batch.flatMap(pending => this.#simplify(pending));
      if (retries.length === 0 || isOutage) for (const { reject } of batch) reject(error);
      else await Promise.all(retries.map(pending => this.#sendBatch([pending])));
    }
  }

  #simplify(pending: Pending<Request, Result>): Pending<Request, Result>[] {
    const request = this.#rules.simplify?.(pending.request);
    return request === undefined ? [] : [{ ...pending, request }];
  }
}
