import { buffer } from 'node:stream/consumers';
import { extractRawMember, type JsonSizeLimit } from '../../api/core/raw-json.ts';
import { type JobInput, parseNewJobs } from '../../api/jobs/new-jobs.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { runToEnd } from '../../common/steps.ts';
import { msPerSecond } from '../../common/units.ts';
import { type JobState, jobStates } from '../../machines/jobs/job.ts';
import { assertJobId } from '../../sdk/jobs/argument-schemas.ts';
import { createBackend } from '../../sdk/jobs/backend/create-backend.ts';
import type { ClientOptions } from '../support/access.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import { formatRow, parseJsonArgument, print, printResult, toJsonLine } from '../support/print.ts';
import { decodeUtf8 } from '../support/read-text.ts';
import { withJobs } from './with-jobs.ts';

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
  withJobs(options, async backend => {
    const payloadText =
      payloadArg === undefined || payloadArg === '-'
        ? decodeUtf8(await buffer(process.stdin), 'the payload')
        : payloadArg;
    const payload = parseJsonArgument(payloadText, 'the payload');
    const fields = { ...toJobOptions(options), queue, type };
    // Use the original JSON text so that large numbers keep their precision.
    const json = `${JSON.stringify(fields).slice(0, -1)},"payload":${payloadText}}`;
    const readRawPayload = (limit: JsonSizeLimit) =>
      extractRawMember(Buffer.from(json), 'payload', limit);
    const jobs = runToEnd(
      parseNewJobs([{ ...fields, payload }], () => readRawPayload, { isSingle: true }),
    );
    const addedJob = await backend.add(jobs, json);
    const { id = '' } = addedJob ?? {};
    if (wait) printJob(await backend.getFinished(id), options);
    else printResult(options, addedJob, id);
  });

function printJob(job: string, { json }: ClientOptions): void {
  // In JSON a raw carriage return is white space; escaping it would make the output invalid.
  const text = job.replaceAll('\r', '');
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
    id,
    group,
    after,
    priority,
    runAt: at,
    maxAttempts: attempts,
    delayMs: delay === undefined ? undefined : msPerSecond * delay,
    timeoutMs: timeout === undefined ? undefined : msPerSecond * timeout,
  };
}

/** `gossip-raft job get ID`: prints the job as JSON. */
export const showJob = (id: string, options: ClientOptions): Promise<void> =>
  withJobs(options, async backend => printJob(await backend.get(id), options));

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
  withJobs(options, async backend => {
    if (state !== undefined && !(jobStates as readonly string[]).includes(state)) {
      throw new StartupError(
        `unknown job state "${state}"; expected one of ${jobStates.join(', ')}`,
      );
    }
    const filter = { queue, state: state as JobState | undefined, type, worker };
    for await (const job of backend.list(filter)) {
      const attempts = `${job.attempt}/${job.max_attempts}`;
      printResult(options, job, formatRow(job.id, job.queue, job.type, job.state, attempts));
    }
  });

/** `gossip-raft job cancel|retry|promote|remove ID...`: applies the action to each job in order. */
export const applyJobAction = (
  action: 'cancel' | 'retry' | 'promote' | 'remove',
  ids: readonly string[],
  options: ClientOptions,
): Promise<void> =>
  withJobs(options, async backend => {
    const call = `job ${action}`;
    const jobs = createBackend(call, backend.cluster, { requestTimeoutMs: commandTimeoutMs });
    for (const id of ids) {
      assertJobId(call, id);
      await (action === 'remove' ? jobs.admin.remove(id) : jobs.applyAction(id, action));
      printResult(options, { id, action });
    }
    jobs.close();
  });
