import { buffer } from 'node:stream/consumers';
import type { ResponseBody } from '../../api/calls/route-request.ts';
import { extractRawMember, type JsonSizeLimit } from '../../api/core/raw-json.ts';
import { describeKeptFailures } from '../../api/jobs/kept-failures.ts';
import { type JobInput, parseNewJobs } from '../../api/jobs/new-jobs.ts';
import { stepNameSchema } from '../../api/jobs/steps.ts';
import { assertArgument } from '../../common/errors/arguments.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { requireText } from '../../common/platform/decode-text.ts';
import { quoteForShell } from '../../common/shell-quote.ts';
import { runToEnd } from '../../common/steps.ts';
import { msPerSecond } from '../../common/units.ts';
import { isTerminal, type JobState, jobStates } from '../../machines/jobs/job.ts';
import { assertJobId } from '../../sdk/jobs/argument-schemas.ts';
import type { JobBackend } from '../../sdk/jobs/backend/backend.ts';
import { createBackend } from '../../sdk/jobs/backend/create-backend.ts';
import { readJob } from '../../sdk/jobs/queue/job-reads.ts';
import { timeoutMaxMs } from '../../sdk/session/call-options.ts';
import type { ClientOptions } from '../support/access.ts';
import { type Api, createLocalApi } from '../support/api.ts';
import { commandTimeoutMs } from '../support/command-timeout.ts';
import { Gateway, isPathSegment } from '../support/gateway.ts';
import {
  formatRow,
  parseJsonArgument,
  print,
  printNotice,
  printResult,
  toJsonLine,
} from '../support/print.ts';
import { withServers } from '../support/with-client.ts';
import { getCluster, loadJobRoutes, pageLimit, withJobs } from './with-jobs.ts';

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
  withJobs(options, async api => {
    const payloadText =
      payloadArg === undefined || payloadArg === '-'
        ? requireText(await buffer(process.stdin), 'the payload')
        : payloadArg;
    const payload = parseJsonArgument(payloadText, 'the payload');
    const fields = { ...toJobOptions(options), queue, type };
    // Use the original JSON text so that large numbers keep their precision.
    const json = `${JSON.stringify(fields).slice(0, -1)},"payload":${payloadText}}`;
    const readRawPayload = (limit: JsonSizeLimit) =>
      extractRawMember(Buffer.from(json), 'payload', limit);
    // Validate here too, so that a mistake is reported without a connection.
    runToEnd(parseNewJobs([{ ...fields, payload }], () => readRawPayload, { isSingle: true }));
    const added = await api.call('POST /v1/jobs', { text: `[${json}]`, expects: 'jobs' });
    const addedJob = 'jobs' in added ? added.jobs[0] : undefined;
    const { id = '' } = addedJob ?? {};
    if (wait) printJob(await fetchJob(api, id, true), options);
    else printResult(options, addedJob, id);
  });

/** A long poll ends well within the time limit of one attempt. */
const pollSeconds = 5;

/** Returns the job as JSON text, so that numbers in its payload keep their precision. */
async function fetchJob(api: Api, id: string, waitsUntilFinished: boolean): Promise<string> {
  // `/v1/jobs/events` is the event stream.
  if (api.target instanceof Gateway && (!isPathSegment(id) || id === 'events')) {
    return await withServers(api.target, `the job "${id}" has no HTTP route`, async servers =>
      fetchJob(await createLocalApi(servers, loadJobRoutes), id, waitsUntilFinished),
    );
  }
  const call = { params: { id }, expects: 'attempts' } as const;
  if (!waitsUntilFinished) return await api.callForText('GET /v1/jobs/{id}', call);
  for (;;) {
    const json = await api.callForText(
      'GET /v1/jobs/{id}',
      { ...call, query: { wait: pollSeconds } },
      { timeoutMs: timeoutMaxMs },
    );
    if (isTerminal(JSON.parse(json))) return json;
  }
}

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
  withJobs(options, async api => printJob(await fetchJob(api, id, false), options));

/** `gossip-raft job send ID NAME DATA`. */
export const sendMessage = (
  id: string,
  name: string,
  dataArg: string,
  options: ClientOptions,
): Promise<void> =>
  withJobs(options, async api => {
    assertJobId('job send', id);
    const data = dataArg === '-' ? requireText(await buffer(process.stdin), 'the data') : dataArg;
    parseJsonArgument(data, 'the data');
    // Use the original JSON text so that large numbers keep their precision.
    const text = `{"name":${JSON.stringify(name)},"data":${data}}`;
    await api.call('POST /v1/jobs/{id}/messages', { params: { id }, text });
    printResult(options, { id, name });
  });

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
  withJobs(options, async api => {
    if (state !== undefined && !(jobStates as readonly string[]).includes(state)) {
      throw new StartupError(
        `unknown job state "${state}"; expected one of ${jobStates.join(', ')}`,
      );
    }
    const query = { queue, state: state as JobState | undefined, type, worker, limit: pageLimit };
    for await (const { jobs } of api.readPages('GET /v1/jobs', { query, expects: 'jobs' }))
      for (const job of jobs) printResult(options, job, formatJobRow(job));
  });

function formatJobRow(job: ResponseBody<'GET /v1/jobs'>['jobs'][number]): string {
  const group = job.group === null ? 'the jobs without a group' : `the group ${job.group}`;
  const held = job.holds_group ? [`holds ${group}`] : [];
  return formatRow(
    job.id,
    job.queue,
    job.type,
    job.state,
    `${job.attempt}/${job.max_attempts}`,
    ...held,
  );
}

/** `gossip-raft job cancel|retry|promote|remove ID...`: applies the action to each job in order. */
export const applyJobAction = (
  action: 'cancel' | 'retry' | 'promote' | 'remove',
  ids: readonly string[],
  {
    from,
    step = from,
    ...options
  }: ClientOptions & { readonly from?: string; readonly step?: string | undefined },
): Promise<void> =>
  withJobs(options, async api => {
    const call = `job ${action}`;
    assertArgument(call, 'step', stepNameSchema.optional(), step);
    const jobs = createBackend(call, getCluster(api), { requestTimeoutMs: commandTimeoutMs });
    for (const id of ids) {
      assertJobId(call, id);
      if (action === 'promote' && step === undefined) await warnOfWait(jobs, id);
      if (action === 'remove') await jobs.admin.remove(id);
      else if (action !== 'cancel' && step !== undefined)
        await jobs.admin.steerStep(id, action, step);
      else warnOfKeptFailures(id, await jobs.applyAction(id, action));
      printResult(options, { id, action });
    }
    jobs.close();
  });

async function warnOfWait(jobs: JobBackend, id: string): Promise<void> {
  // The caller may lack the permission to read jobs.
  const [wait] = (await readJob(jobs, id).catch(() => undefined))?.waiting_for ?? [];
  if (wait !== undefined)
    printNotice(
      `warning: job ${id} will wait for ${wait.name} again; to end that wait, pass --step ${quoteForShell(wait.name)}`,
    );
}

function warnOfKeptFailures(id: string, steps: readonly string[] | undefined): void {
  if (steps)
    printNotice(
      `warning: ${describeKeptFailures(id, steps, name => `pass --from ${quoteForShell(name)}`)}`,
    );
}
