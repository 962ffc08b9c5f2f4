import { randomUUID } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import { RequestProblem } from '../../../api/core/problem.ts';
import type { ClaimedBody, JobBody } from '../../../api/jobs/job-body.ts';
import type { JobInput } from '../../../api/jobs/new-jobs.ts';
import type { QueueSettingsInput } from '../../../api/jobs/queue-settings.ts';
import type { SettleRequest } from '../../../api/jobs/settle-request.ts';
import { parseGatewayUrl } from '../../../common/addresses.ts';
import { ClusterError, type ClusterErrorCode } from '../../../common/errors/cluster-error.ts';
import type { AdminAction } from '../../../machines/jobs/admin-operations.ts';
import type { AccessOptions } from '../../http/access-options.ts';
import { createGatewayFetch, type GatewayFetch } from '../../http/gateway-fetch.ts';
import { toError } from '../../http/http-error.ts';
import { exchange } from '../../http/http-exchange.ts';
import type { AdminBackend } from './admin-backend.ts';
import {
  type AddedJob,
  type BackendAddress,
  type BackendOptions,
  type ClaimOptions,
  type ClaimWaitOptions,
  defaultRequestTimeoutMs,
  type EventListener,
  type HoldState,
  type JobBackend,
  type JobReadLimits,
  type JobToken,
  type QueueBody,
  type SettleResult,
} from './backend.ts';
import { createHttpAdmin } from './http-admin.ts';
import { HttpEvents } from './http-events.ts';

const retryDelayMs = 200;
/**
 * Claim long polls are short because a closing worker waits for them: aborting one could strand a
 * job that was just claimed until its lease expires.
 */
const claimWaitMaxMs = 2000;
/** Maximum duration of one long poll. It is below nginx's default read timeout of 60 s. */
const longPollMaxMs = 30_000;
/** An unanswered attempt is abandoned after this time, plus the duration of its long poll. */
const attemptTimeoutMs = 30_000;
/**
 * Timeout of one attempt to report on claimed jobs. It is short enough to retry a lease renewal on
 * another connection before a default lease expires.
 */
const settleAttemptTimeoutMs = 10_000;
/** With several gateways, an attempt that is unanswered for this long moves to the next one. */
const failoverMs = 6000;
const gatewayDeadlineMaxMs = 5000;
/**
 * Fraction of the attempt's timeout that is sent to the gateway as its deadline. The gateway should
 * time out first, because it can report whether a write may still commit.
 */
const gatewayDeadlineShare = 0.9;
/**
 * Polling interval for waits shorter than a second. The gateway's long poll supports only whole
 * seconds.
 */
const shortWaitPollMs = 100;

type GatewayRequest = {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  readonly path: string;
  readonly body?: unknown;
  /** Duration of the long poll: how long the gateway may wait before it responds. */
  readonly waitMs?: number;
  readonly attemptMs?: number;
  /**
   * A long write that takes no idempotency key, so it is never repeated after an unknown outcome.
   */
  readonly isBulk?: boolean;
};

/** Job backend that connects to a gateway over HTTP, and moves to the next one when it fails. */
export class HttpBackend implements JobBackend {
  readonly admin: AdminBackend = createHttpAdmin(
    async (method, path, body, options) =>
      (await this.#request({ method, path, body, ...options })) as never,
  );
  readonly #urls: readonly string[];
  #urlIndex = 0;
  readonly #access: AccessOptions;
  readonly #fetch: GatewayFetch;
  readonly #requestTimeoutMs: number;
  readonly #signal: AbortSignal | undefined;

  constructor(
    urls: readonly string[],
    { requestTimeoutMs = defaultRequestTimeoutMs, signal, token, ca }: BackendOptions = {},
  ) {
    this.#access = { token, ca };
    this.#fetch = createGatewayFetch(this.#access);
    this.#signal = signal;
    this.#requestTimeoutMs = requestTimeoutMs;
    this.#urls = urls.map(url => parseGatewayUrl(url) ?? url);
  }

  get address(): BackendAddress {
    return { type: 'http', urls: this.#urls, access: this.#access };
  }

  async add(jobs: readonly JobInput[]): Promise<readonly AddedJob[]> {
    const isSingle = jobs.length === 1;
    const body = isSingle ? jobs[0] : jobs;
    const response = await this.#request({ method: 'POST', path: '/v1/jobs', body });
    if (!isSingle) return (response as { readonly jobs: readonly AddedJob[] }).jobs;
    const { id, state, duplicate } = response as AddedJob;
    return [{ id, state, ...(duplicate ? { duplicate } : {}) }];
  }

  async get(id: string, { waitMs, limitMs }: JobReadLimits): Promise<JobBody | undefined> {
    const deadlineMs = performance.now() + limitMs;
    const waitSeconds = Math.floor(Math.min(waitMs, longPollMaxMs) / 1000);
    if (waitSeconds === 0 && waitMs > 0) await wait(Math.min(waitMs, shortWaitPollMs));
    const plainRead = { method: 'GET', path: jobPath(id) } as const;
    const longPoll = {
      ...plainRead,
      path: `${plainRead.path}?wait=${waitSeconds}`,
      waitMs: 1000 * waitSeconds,
    };
    try {
      return (await this.#request(longPoll, { deadlineMs, retry: plainRead })) as JobBody;
    } catch (error) {
      if (error instanceof RequestProblem && error.code === 'jobNotFound') return undefined;
      throw error;
    }
  }

  async applyAction(id: string, action: Exclude<AdminAction, 'remove'>): Promise<void> {
    const path = jobPath(id);
    if (action === 'cancel') await this.#request({ method: 'DELETE', path });
    else await this.#request({ method: 'POST', path: `${path}/${action}` });
  }

  async queue(name: string): Promise<QueueBody> {
    const path = `/v1/queues/${encodeURIComponent(name)}`;
    return (await this.#request({ method: 'GET', path })) as QueueBody;
  }

  async configure(queue: string, body: QueueSettingsInput): Promise<void> {
    await this.#request({ method: 'PATCH', path: `/v1/queues/${encodeURIComponent(queue)}`, body });
  }

  async claim(
    request: ClaimOptions,
    { waitMs, signal, settleFollows }: ClaimWaitOptions,
  ): Promise<readonly ClaimedBody[]> {
    if (signal.aborted) return [];
    const body = { ...request, waitMs: Math.min(waitMs, claimWaitMaxMs) };
    const response = await this.#attempt(
      { method: 'POST', path: '/v1/jobs/claim', body, waitMs: body.waitMs },
      // Gateways up to 0.3.0 ignore an unknown header, but reject an unknown field.
      settleFollows ? { 'x-settle-follows': 'true' } : {},
    );
    return (response as { readonly jobs: readonly ClaimedBody[] }).jobs;
  }

  async settle(jobs: readonly SettleRequest[]): Promise<readonly SettleResult[]> {
    const response = await this.#request({
      method: 'POST',
      path: '/v1/jobs/settle',
      body: { jobs },
      attemptMs: settleAttemptTimeoutMs,
    });
    return (response as { readonly jobs: readonly SettleResult[] }).jobs;
  }

  async checkHeld(jobs: readonly JobToken[]): Promise<readonly HoldState[]> {
    const body = { jobs: jobs.map(({ id, token }) => ({ id, token })) };
    const response = await this.#attempt({ method: 'POST', path: '/v1/jobs/held', body }, {});
    return (response as { readonly jobs: readonly { readonly standing: HoldState }[] }).jobs.map(
      ({ standing }) => standing,
    );
  }

  watch(queue: string, listener: EventListener, withDetails: boolean): () => void {
    const details = withDetails ? '&details=true' : '';
    const path = `/v1/jobs/events?queue=${encodeURIComponent(queue)}${details}`;
    const urls = this.#urls.map(url => `${url}${path}`);
    const events = new HttpEvents(urls, listener, { send: this.#fetch });
    return () => events.close();
  }

  close(): void {}

  /** Sends a request with retries. All attempts share one idempotency key. */
  async #request(
    firstRequest: GatewayRequest,
    { deadlineMs = Number.POSITIVE_INFINITY, retry = firstRequest } = {},
  ): Promise<unknown> {
    // A timeout of 0 means one attempt without retries.
    const limitMs = (firstRequest.waitMs ?? 0) + (this.#requestTimeoutMs || attemptTimeoutMs);
    let endsAtMs = Math.min(deadlineMs, performance.now() + limitMs);
    const idempotencyHeader = createIdempotencyHeader(firstRequest);
    let unknownOutcomeError: ClusterError | undefined;
    for (let request = firstRequest; ; request = retry) {
      try {
        return await this.#attempt(request, idempotencyHeader, endsAtMs - performance.now());
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error;
        // A rejected retry does not prove that an earlier attempt had no effect.
        if (error.outcome === 'unknown') unknownOutcomeError = error;
        endsAtMs = Math.min(endsAtMs, performance.now() + this.#requestTimeoutMs);
        if (!(await this.#waitForRetry(firstRequest, error, endsAtMs)))
          throw unknownOutcomeError ?? error;
      }
    }
  }

  /** Resolves with false if the error is final or too little time is left for another request. */
  async #waitForRetry(
    { isBulk }: GatewayRequest,
    { code, outcome }: ClusterError,
    endsAtMs: number,
  ): Promise<boolean> {
    // A repeated bulk retry could requeue a job that has already run again.
    if (isBulk && outcome === 'unknown') return false;
    if (!retryableCodes.has(code) || performance.now() + 2 * retryDelayMs >= endsAtMs) return false;
    await wait(retryDelayMs);
    return !this.#signal?.aborted && performance.now() < endsAtMs;
  }

  /** Sends a request once. After a transient error, later requests use the next gateway. */
  async #attempt(
    request: GatewayRequest,
    headers: Readonly<Record<string, string>>,
    remainingMs = Number.POSITIVE_INFINITY,
  ): Promise<unknown> {
    const index = this.#urlIndex;
    const { length } = this.#urls;
    const limitMs =
      length > 1 && !request.isBulk ? (request.waitMs ?? 0) + failoverMs : remainingMs;
    try {
      return await this.#send(
        this.#urls[index] ?? '',
        request,
        headers,
        Math.min(limitMs, remainingMs),
      );
    } catch (error) {
      const isTransient = error instanceof ClusterError && retryableCodes.has(error.code);
      if (isTransient && index === this.#urlIndex) this.#urlIndex = (index + 1) % length;
      throw error;
    }
  }

  async #send(
    url: string,
    { method, path, body, waitMs = 0, attemptMs = attemptTimeoutMs }: GatewayRequest,
    extraHeaders: Readonly<Record<string, string>>,
    remainingMs: number,
  ): Promise<unknown> {
    const responseTimeoutMs = Math.max(1, Math.min(remainingMs - waitMs, attemptMs));
    const gatewayDeadlineMs = Math.min(
      gatewayDeadlineMaxMs,
      Math.ceil(gatewayDeadlineShare * responseTimeoutMs),
    );
    const contentTypeHeader = body === undefined ? {} : { 'content-type': 'application/json' };
    const { status, text } = await exchange(url, {
      method,
      path,
      headers: {
        'x-gossip-raft': '1',
        'x-deadline-ms': String(gatewayDeadlineMs),
        ...contentTypeHeader,
        ...extraHeaders,
      },
      body: body === undefined ? null : JSON.stringify(body),
      timeoutMs: waitMs + responseTimeoutMs,
      signal: this.#signal,
      send: this.#fetch,
    });
    if (status >= 300) throw toError(status, text);
    return JSON.parse(text);
  }
}

/** Transient errors, after which a request is retried. */
const retryableCodes: ReadonlySet<ClusterErrorCode> = new Set([
  'noLeader',
  'overloaded',
  'outcomeUnknown',
  'serverUnreachable',
]);
const createIdempotencyHeader = ({ method, isBulk }: GatewayRequest): Record<string, string> =>
  method === 'GET' || isBulk ? {} : { 'idempotency-key': randomUUID() };
const jobPath = (id: string): string => `/v1/jobs/${encodeURIComponent(id)}`;
