import { setMaxListeners } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import { RequestProblem } from '../../../api/core/problem.ts';
import type { ClaimedBody, JobBody } from '../../../api/jobs/job-body.ts';
import { requireJobInQueue } from '../../../api/jobs/job-problems.ts';
import type { JobInput } from '../../../api/jobs/new-jobs.ts';
import type { QueueSettingsInput } from '../../../api/jobs/queue-settings.ts';
import type { SettleRequest } from '../../../api/jobs/settle-request.ts';
import { parseGatewayUrl } from '../../../common/addresses.ts';
import { isIdempotencyFull } from '../../../common/errors/cluster-error.ts';
import type { AdminAction } from '../../../machines/jobs/admin-operations.ts';
import type { ClientSession } from '../../client/transport.ts';
import { firstAttemptMaxMs } from '../../session/retry.ts';
import type { RequestOptions } from '../../session/session.ts';
import type { AdminBackend } from './admin-backend.ts';
import type {
  AddedJob,
  BackendAddress,
  BackendOptions,
  ClaimOptions,
  ClaimWaitOptions,
  EventListener,
  HoldState,
  JobBackend,
  JobReadLimits,
  JobToken,
  QueueBody,
  SettledAndClaimed,
  SettleResult,
} from './backend.ts';
import { createHttpAdmin, jobPath, queuePath } from './http-admin.ts';
import { HttpCalls, type Route } from './http-calls.ts';
import { HttpEvents } from './http-events.ts';

/**
 * Claim long polls are short because a closing worker waits for them: aborting one could strand a
 * job that was just claimed until its lease expires.
 */
const claimWaitMaxMs = 2000;
/** Abandoning a claim on a slow link or gateway could cost each of its jobs an attempt. */
const slowClaimMaxMs = 30_000;
/** Maximum duration of a long poll for a job. A dead connection is noticed only after it. */
const longPollMaxMs = 10_000;
/**
 * Polling interval for waits shorter than a second. The gateway's long poll supports only whole
 * seconds.
 */
const shortWaitPollMs = 100;

/** How long results and claims are sent separately after a gateway refused them in one request. */
const separateClaimsMs = 60_000;

type Jobs<Item> = { readonly jobs: readonly Item[] };
type SettleBody = Jobs<SettleResult> & { readonly claimed?: readonly ClaimedBody[] };

const settleRoute = { method: 'POST', path: '/v1/jobs/settle', expects: 'jobs' } as const;

/** Job backend that maps each method to a route of the HTTP API. */
export class HttpBackend implements JobBackend {
  readonly admin: AdminBackend;
  readonly #address: BackendAddress;
  readonly #calls: HttpCalls;
  readonly #closed: AbortSignal | undefined;
  #separateClaimsUntilMs = 0;

  constructor(endpoints: readonly string[], options: BackendOptions = {}) {
    const urls = endpoints.map(url => parseGatewayUrl(url) ?? url);
    this.#address = { type: 'http', urls, access: { token: options.token, ca: options.ca } };
    this.#calls = new HttpCalls(urls, options);
    this.#closed = options.signal;
    // Each claim that awaits a late response listens to it.
    if (this.#closed !== undefined) setMaxListeners(0, this.#closed);
    this.admin = createHttpAdmin(this.#calls);
  }

  get session(): ClientSession {
    return this.#calls.clientSession;
  }

  /** A getter, so that logging the backend does not print its token. */
  get address(): BackendAddress {
    return this.#address;
  }

  async add(jobs: readonly JobInput[]): Promise<readonly AddedJob[]> {
    const route = { method: 'POST', path: '/v1/jobs' } as const;
    if (jobs.length !== 1) {
      return (await this.#calls.write<Jobs<AddedJob>>({ ...route, body: jobs, expects: 'leader' }))
        .jobs;
    }
    const { id, state, duplicate } = await this.#calls.write<AddedJob>({
      ...route,
      body: jobs[0],
      expects: 'leader',
    });
    return [{ id, state, ...(duplicate ? { duplicate } : {}) }];
  }

  async get(id: string, { waitMs, limitMs }: JobReadLimits): Promise<JobBody | undefined> {
    const longPollMs = 1000 * Math.floor(Math.min(waitMs, longPollMaxMs) / 1000);
    const pauseMs = longPollMs === 0 ? Math.min(waitMs, shortWaitPollMs) : 0;
    if (pauseMs > 0) await wait(pauseMs);
    const getRoute = (attemptWaitMs: number): Route => ({
      method: 'GET',
      path: `${jobPath(id)}?wait=${attemptWaitMs / 1000}`,
      expects: 'max_attempts',
    });
    // Waits for jobs must not use up the permits of the requests that would finish those jobs.
    const isUrgent = waitMs > 0 || Number.isFinite(limitMs);
    try {
      return await this.#calls.read(getRoute, { longPollMs, limitMs: limitMs - pauseMs, isUrgent });
    } catch (error) {
      if (error instanceof RequestProblem && error.code === 'jobNotFound') return undefined;
      throw error;
    }
  }

  async applyAction(
    id: string,
    action: Exclude<AdminAction, 'remove'>,
    queue?: string,
  ): Promise<void> {
    const path = jobPath(id);
    const send = (query: string): Promise<unknown> =>
      this.#calls.write(
        action === 'cancel'
          ? { method: 'DELETE', path: `${path}${query}`, expects: 'leader' }
          : { method: 'POST', path: `${path}/${action}${query}`, expects: 'leader' },
      );
    try {
      await send(queue === undefined ? '' : `?queue=${encodeURIComponent(queue)}`);
    } catch (error) {
      // Gateways up to 0.4.0 reject the parameter.
      const isUnknownParameter = error instanceof RequestProblem && error.code === 'badParameter';
      if (queue === undefined || !isUnknownParameter) throw error;
      const job = await this.get(id, { waitMs: 0, limitMs: Number.POSITIVE_INFINITY });
      requireJobInQueue(id, job, queue);
      await send('');
    }
  }

  queue(name: string): Promise<QueueBody> {
    return this.#calls.read({ method: 'GET', path: queuePath(name), expects: 'jobs' });
  }

  async configure(queue: string, body: QueueSettingsInput): Promise<void> {
    await this.#calls.write({ method: 'PATCH', path: queuePath(queue), body, expects: 'leader' });
  }

  async claim(
    request: ClaimOptions,
    { signal, onRetry, ...options }: ClaimWaitOptions,
    settleFollows = false,
  ): Promise<readonly ClaimedBody[]> {
    const getRoute = (waitMs: number): Route => ({
      method: 'POST',
      path: '/v1/jobs/claim',
      // Gateways up to 0.3.0 ignore an unknown header, but reject an unknown field.
      headers: settleFollows ? { 'x-settle-follows': 'true' } : {},
      body: { ...request, waitMs },
      expects: 'jobs',
      slowResponse: this.#releaseIfLate(body => (body as Jobs<ClaimedBody>).jobs),
    });
    const response = await this.#calls.poll<Jobs<ClaimedBody>>(
      // The signal prevents a further attempt, and lets the current one deliver its jobs.
      waitMs => (signal.aborted ? undefined : getRoute(waitMs)),
      {
        longPollMs: Math.min(options.waitMs, claimWaitMaxMs),
        // Also with one endpoint: only this connection may be dead, and the worker idles meanwhile.
        firstAttemptMs: firstAttemptMaxMs,
        isUrgent: true,
        onRetry,
      },
    );
    return response?.jobs ?? [];
  }

  /** Returns the jobs of a claim that was already sent again, so that they keep their attempts. */
  #releaseIfLate(
    readJobs: (body: object) => readonly ClaimedBody[],
  ): NonNullable<Route['slowResponse']> {
    const onLate = (body: object): void => {
      const jobs = readJobs(body);
      if (jobs.length === 0) return;
      // After a failure, the jobs wait for their leases to expire.
      this.settle(jobs.map(({ id, token }) => ({ id, token, action: 'release' }))).catch(
        () => undefined,
      );
    };
    return { maxMs: slowClaimMaxMs, signal: this.#closed, onLate };
  }

  async settle(
    jobs: readonly SettleRequest[],
    firstAttemptMs?: number,
  ): Promise<readonly SettleResult[]> {
    return (await this.#sendSettle({ ...settleRoute, body: { jobs } }, { firstAttemptMs })).jobs;
  }

  settleAndClaim(
    jobs: readonly SettleRequest[],
    claim: ClaimOptions,
    options: ClaimWaitOptions,
  ): SettledAndClaimed {
    if (performance.now() < this.#separateClaimsUntilMs) {
      return { jobs: this.claim(claim, options, true), results: this.settle(jobs) };
    }
    const slowResponse = this.#releaseIfLate(body => (body as SettleBody).claimed ?? []);
    const response = this.#sendSettle(
      { ...settleRoute, body: { jobs, claim }, slowResponse },
      { firstAttemptMs: firstAttemptMaxMs, onRetry: options.onRetry },
    ).catch(async (error: unknown): Promise<SettleBody> => {
      if (!(error instanceof RequestProblem)) throw error;
      // Gateways up to 0.4.0 reject the field `claim`. An invalid report fails again here.
      const results = await this.settle(jobs);
      this.#separateClaimsUntilMs = performance.now() + separateClaimsMs;
      return { jobs: results };
    });
    // A claim that has failed or was not made is repeated alone, which reports its own errors.
    const claimAlone = () => this.claim(claim, options);
    return {
      results: response.then(body => body.jobs),
      jobs: response.then(body => body.claimed ?? claimAlone(), claimAlone),
    };
  }

  #sendSettle(route: Route, requestOptions: RequestOptions): Promise<SettleBody> {
    const options = { ...requestOptions, isUrgent: true };
    return this.#calls.write<SettleBody>(route, options).catch(error => {
      // Up to 0.4.0, a full table refuses reports too, although they are safe to repeat.
      if (!isIdempotencyFull(error)) throw error;
      return this.#calls.write<SettleBody>(route, { ...options, isRepeatable: true });
    });
  }

  async checkHeld(
    jobs: readonly JobToken[],
    firstAttemptMs?: number,
  ): Promise<readonly HoldState[]> {
    const body = { jobs: jobs.map(({ id, token }) => ({ id, token })) };
    const response = await this.#calls.read<Jobs<{ readonly standing: HoldState }>>(
      { method: 'POST', path: '/v1/jobs/held', body, expects: 'jobs' },
      { isUrgent: true, firstAttemptMs },
    );
    return response.jobs.map(({ standing }) => standing);
  }

  watch(queue: string, listener: EventListener, withDetails: boolean): () => void {
    const details = withDetails ? '&details=true' : '';
    const path = `/v1/jobs/events?queue=${encodeURIComponent(queue)}${details}`;
    const events = new HttpEvents(this.#calls.session, path, listener);
    return () => events.close();
  }

  /** Does nothing: pending requests run to their end, and idle connections close by themselves. */
  close(): void {}
}
