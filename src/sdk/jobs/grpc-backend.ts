import pLimit from 'p-limit';
import { abortProblem } from '../../api/abort-problem.ts';
import { answerTo } from '../../api/core/operation-result.ts';
import { writtenValue } from '../../api/core/raw-json.ts';
import { shapedBy } from '../../api/core/validate.ts';
import { addedJobs, claimedJob, type JobBody, wholeJobText } from '../../api/jobs/job-body.ts';
import { jobNotFound, wrongState } from '../../api/jobs/job-problems.ts';
import { newJobsOf, type WrittenJob } from '../../api/jobs/new-jobs.ts';
import {
  configureOf,
  queueBody,
  settingsShape,
  type WrittenSettings,
} from '../../api/jobs/queue-settings.ts';
import { type Said, wordOf } from '../../api/jobs/settle-request.ts';
import { jobWords } from '../../api/watch-events.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { JobClaims } from '../../client/jobs/claims.ts';
import { type FoundJob, RestingJobs } from '../../client/jobs/completion-waiters.ts';
import { readStoredJson } from '../../common/codec/stored-json.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { timerMaxMs } from '../../common/types.ts';
import type { Steering } from '../../machines/jobs/admin-operations.ts';
import type { Answer, Operation } from '../../machines/runtime/registry.ts';
import { only } from '../../machines/runtime/transaction.ts';
import {
  type AddedJob,
  type ClaimWish,
  type DoorAddress,
  doorPatienceMs,
  type EventListener,
  type HandedJob,
  type Held,
  type HoldState,
  type JobDoor,
  type JobReadLimits,
  type QueueBody,
  type Settled,
} from './backend.ts';
import { waitAtMost } from './time-limit.ts';

const byLease = { consistency: 'lease' } as const;
/** Delay before reopening a failed watch. */
const anewMs = 300;
const concurrentReadsMax = 50;
/** Lets the client's own, more specific timeout error arrive first. */
const timeoutMarginMs = 100;

/** Job backend that connects directly to the leader over gRPC. */
export class ClusterDoor implements JobDoor {
  readonly #client: ClusterClient;
  readonly #claims: JobClaims;
  readonly #resting: RestingJobs;
  readonly #limitReads = pLimit(concurrentReadsMax);

  readonly #ownsClient: boolean;
  readonly #timeoutMs: number;

  /** With `ownsClient`, closing the backend also closes the client. */
  constructor(
    client: ClusterClient,
    { ownsClient = false, requestTimeoutMs = doorPatienceMs } = {},
  ) {
    this.#client = client;
    this.#timeoutMs = Math.min(Math.ceil(requestTimeoutMs), timerMaxMs);
    this.#ownsClient = ownsClient;
    this.#claims = new JobClaims(client);
    this.#resting = new RestingJobs(client);
  }

  get address(): DoorAddress {
    return { type: 'cluster', options: { ...this.#client.options, connectsAtOnce: false } };
  }

  async add(jobs: readonly WrittenJob[]): Promise<readonly AddedJob[]> {
    const isOne = jobs.length === 1;
    const wanted = newJobsOf(jobs, at => limit => writtenValue(jobs[at]?.payload, limit), {
      isOne,
    });
    return addedJobs(wanted, await this.#do({ op: 'jobs.add', jobs: wanted }));
  }

  async get(id: string, { waitMs, limitMs }: JobReadLimits): Promise<JobBody | undefined> {
    const deadlineMs = performance.now() + limitMs;
    const rested = waitMs === 0 ? undefined : await this.#waitUntilFinished(id, waitMs);
    const job =
      rested === undefined ? await this.#find(id, deadlineMs - performance.now()) : rested.job;
    return job && (JSON.parse(wholeJobText(job)) as JobBody);
  }

  async #waitUntilFinished(id: string, waitMs: number): ReturnType<RestingJobs['wait']> {
    try {
      return await waitAtMost(waitMs, this.#resting.wait(id, AbortSignal.timeout(waitMs)));
    } catch (error) {
      // The shared watch has its own timeout. The read that follows applies the caller's.
      if (error instanceof ClusterError) return undefined;
      throw error;
    }
  }

  async #find(id: string, limitMs: number): Promise<FoundJob | undefined> {
    const { answer } = await this.#read(Math.min(limitMs, this.#timeoutMs), timeoutMs =>
      this.#client.query('jobs.get', { id }, byLease, timeoutMs),
    );
    return answer.found;
  }

  /** The limit includes the time spent waiting behind other reads and finding the cluster. */
  async #read<Response>(
    limitMs: number,
    query: (timeoutMs: number) => Promise<Response>,
  ): Promise<Response> {
    const deadlineMs = performance.now() + limitMs;
    const reading = this.#limitReads(async () => {
      const leftMs = Math.floor(deadlineMs - performance.now());
      return leftMs > 0 ? await query(leftMs) : undefined;
    });
    const response = await waitAtMost(limitMs + timeoutMarginMs, reading);
    if (response !== undefined) return response;
    throw new ClusterError('noLeader', 'no leader responded before the deadline');
  }

  async steer(id: string, action: Exclude<Steering, 'remove'>): Promise<void> {
    const { outcomes } = await this.#do({ op: 'jobs.steer', action, ids: [id] });
    const [{ type, state } = { type: 'notFound', state: undefined }] = outcomes;
    if (type === 'notFound') throw jobNotFound(id);
    if (type === 'unfit' && !(action === 'cancel' && state === 'cancelled')) {
      throw wrongState(state, action);
    }
  }

  async queue(name: string): Promise<QueueBody> {
    const asked = { queue: name };
    const { answer } = await this.#read(this.#timeoutMs, timeoutMs =>
      this.#client.query('jobs.queues', asked, byLease, timeoutMs),
    );
    const [queue] = answer.queues;
    if (queue === undefined) throw new Error('the response does not contain the requested queue');
    return queueBody(queue);
  }

  async configure(queue: string, settings: WrittenSettings): Promise<void> {
    await this.#do(configureOf(queue, shapedBy(settingsShape, settings)));
  }

  async claim(
    { worker, queues, max, leaseMs }: ClaimWish,
    options: { readonly waitMs: number; readonly signal: AbortSignal },
  ): Promise<readonly HandedJob[]> {
    const claim = await this.#claims.claim({ worker, queues, max, leaseMs }, options);
    return claim.map(job => {
      const { progress } = job.run;
      const payloadText = readStoredJson(job.payload);
      const payload: unknown = JSON.parse(payloadText);
      const told = Object.assign(claimedJob(job), { payload, payloadText });
      return progress === undefined
        ? told
        : { ...told, progress: JSON.parse(readStoredJson(progress)) };
    });
  }

  async settle(words: readonly Said[]): Promise<readonly Settled[]> {
    const { outcomes } = await this.#do({
      op: 'jobs.settle',
      words: words.map(said =>
        wordOf(said, (name, maxBytes) =>
          writtenValue((said as Readonly<Record<string, unknown>>)[name], {
            maxBytes,
            place: `"${name}"`,
          }),
        ),
      ),
    });
    return outcomes.map(({ type, state }, at) => ({
      id: words[at]?.id ?? '',
      accepted: type === 'accepted',
      cancelled: type === 'cancelled',
      state: state ?? null,
    }));
  }

  async standings(jobs: readonly Held[]): Promise<readonly HoldState[]> {
    const { answer } = await this.#client.query('jobs.held', { jobs }, byLease, this.#timeoutMs);
    return answer.standings;
  }

  watch(queue: string, { heard, failed }: EventListener): () => void {
    let isOver = false;
    let close = (): void => undefined;
    const begin = async (): Promise<void> => {
      const { answer } = await this.#client.query('jobs.newest', {}, byLease, this.#timeoutMs);
      if (isOver) return;
      const watch = this.#client.watch({
        machine: 'jobs',
        filter: { queue, id: undefined },
        after: answer.revision,
        onChanges: changes => {
          for (const [state, event] of changes.map(jobWords)) heard({ state, ...event } as never);
        },
        onEnd: again,
      });
      close = () => watch.close();
    };
    const again = (error: ClusterError): void => {
      if (isOver) return;
      failed(error);
      setTimeout(() => begin().catch(again), anewMs);
    };
    begin().catch(again);
    return () => {
      isOver = true;
      close();
    };
  }

  close(): void {
    this.#claims.close();
    if (this.#ownsClient) this.#client.close();
  }

  async #do<Op extends Operation['op']>(
    operation: Operation & { readonly op: Op },
  ): Promise<Extract<Answer, { readonly op: Op }>> {
    const { result } = await this.#client.transact(only(operation), { timeoutMs: this.#timeoutMs });
    if (result.type === 'aborted') throw abortProblem(result.reason);
    return answerTo(operation.op, result.answers[0]);
  }
}
