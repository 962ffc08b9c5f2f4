import { buffer } from 'node:stream/consumers';
import { extractRawMember, type JsonSizeLimit } from '../../api/core/raw-json.ts';
import { serializeJob, toAddedJobs, toJobSummary } from '../../api/jobs/job-body.ts';
import { jobNotFoundProblem } from '../../api/jobs/job-problems.ts';
import { type JobInput, parseNewJobs } from '../../api/jobs/new-jobs.ts';
import type { ClusterClient } from '../../client/cluster-client.ts';
import { CompletionWaiters } from '../../client/jobs/completion-waiters.ts';
import type { Read } from '../../client/read/query.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { type JobState, jobStates } from '../../machines/jobs/job.ts';
import type { JobCursor } from '../../machines/jobs/queue-index.ts';
import type { QueryFields } from '../../machines/runtime/registry.ts';
import { Queue } from '../../sdk/jobs/queue/queue.ts';
import type { ClientOptions } from '../support/access.ts';
import { formatRow, parseJsonArgument, print, printResult, toJsonLine } from '../support/print.ts';
import { decodeUtf8 } from '../support/read-text.ts';
import { runOperation } from '../support/run-operation.ts';
import { commandTimeoutMs, withClient } from '../support/with-client.ts';

const msPerSecond = 1000;
const pageLimit = 1000;
const leaseReadOptions = { consistency: 'lease' } as const;

type AddJobOptions = ClientOptions & {
  readonly type?: string;
  readonly id?: string;
  readonly group?: string;
  readonly after?: string[];
  readonly priority?: number;
  readonly delay?: number;
  readonly at?: string;
  readonly attempts?: number;
  readonly timeout?: number;
  readonly wait?: boolean;
};

/** `gossip-raft job add QUEUE [PAYLOAD]`: prints the job ID, or the finished job with `--wait`. */
export const addJob = (
  queue: string,
  payloadArg: string | undefined,
  { type, wait = false, ...options }: AddJobOptions,
): Promise<void> =>
  withClient(options, async client => {
    const payloadText =
      payloadArg === undefined || payloadArg === '-'
        ? decodeUtf8(await buffer(process.stdin), 'the payload')
        : payloadArg;
    const payload = parseJsonArgument(payloadText, 'the payload');
    const body = { ...toJobOptions(options), queue, type, payload };
    // Use the original JSON text so that large numbers keep their precision.
    const rawJson = Buffer.from(`{"payload":${payloadText}}`);
    const readRawPayload = (limit: JsonSizeLimit) => extractRawMember(rawJson, 'payload', limit);
    const jobs = parseNewJobs([body], () => readRawPayload, { isSingle: true });
    const [addedJob] = toAddedJobs(jobs, await runOperation(client, { op: 'jobs.add', jobs }));
    const { id = '' } = addedJob ?? {};
    if (!wait) return printResult(options, addedJob, id);
    await waitUntilFinished(client, id);
    await printJob(client, id, options);
  });

async function waitUntilFinished(client: ClusterClient, id: string): Promise<void> {
  const unusedAbortController = new AbortController();
  await new CompletionWaiters(client).wait(id, unusedAbortController.signal);
}

async function printJob(client: ClusterClient, id: string, { json }: ClientOptions): Promise<void> {
  const { answer } = await client.query('jobs.get', { id }, leaseReadOptions, commandTimeoutMs);
  if (answer.found === undefined) throw jobNotFoundProblem(id);
  // In JSON a raw carriage return is white space; escaping it would make the output invalid.
  const text = serializeJob(answer.found).replaceAll('\r', '');
  print(json === true ? toJsonLine(text) : text);
}

function toJobOptions({
  id,
  group,
  after,
  priority,
  delay,
  at,
  attempts,
  timeout,
}: AddJobOptions): Omit<JobInput, 'payload'> {
  return {
    ...{ id, group, after, priority, runAt: at, maxAttempts: attempts },
    delayMs: delay === undefined ? undefined : msPerSecond * delay,
    timeoutMs: timeout === undefined ? undefined : msPerSecond * timeout,
  };
}

/** `gossip-raft job get ID`: prints the job as JSON. */
export const showJob = (id: string, options: ClientOptions): Promise<void> =>
  withClient(options, client => printJob(client, id, options));

type ListJobsOptions = ClientOptions & {
  readonly queue?: string;
  readonly state?: string;
  readonly type?: string;
  readonly worker?: string;
};

/** `gossip-raft job list`: prints the ID, queue, type, state and attempt count of each job. */
export const listJobs = ({
  queue,
  state,
  type,
  worker,
  ...options
}: ListJobsOptions): Promise<void> =>
  withClient(options, async client => {
    if (state !== undefined && !(jobStates as readonly string[]).includes(state)) {
      throw new StartupError(
        `unknown job state "${state}"; expected one of ${jobStates.join(', ')}`,
      );
    }
    const filter = { queue, state: state as JobState | undefined, type, worker, limit: pageLimit };
    for (let cursor: JobCursor | undefined = { line: 0, place: 0 }; cursor !== undefined; ) {
      const fields: QueryFields<'jobs.list'> = { ...filter, from: cursor };
      const page: Read<'jobs.list'> = await client.query(
        'jobs.list',
        fields,
        leaseReadOptions,
        commandTimeoutMs,
      );
      for (const job of page.answer.jobs.map(toJobSummary)) {
        const { id, attempt, max_attempts: max } = job;
        printResult(
          options,
          job,
          formatRow(id, job.queue, job.type, job.state, `${attempt}/${max}`),
        );
      }
      cursor = page.answer.next;
    }
  });

/** `gossip-raft job cancel|retry|promote ID...`: applies the action to each job in order. */
export const applyJobAction = (
  action: 'cancel' | 'retry' | 'promote',
  ids: readonly string[],
  options: ClientOptions,
): Promise<void> =>
  withClient(options, async client => {
    const queue = new Queue(client, 'any', { requestTimeoutMs: commandTimeoutMs });
    for (const id of ids) {
      await queue[action](id);
      printResult(options, { id, action });
    }
    queue.close();
  });
