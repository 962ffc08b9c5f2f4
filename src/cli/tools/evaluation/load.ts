import { setTimeout as wait } from 'node:timers/promises';
import { ClusterError } from '../../../common/errors/cluster-error.ts';
import type { JobCursor } from '../../../machines/jobs/queue-index.ts';
import type { QueryResult } from '../../../machines/runtime/registry.ts';
import type { connect } from '../../../sdk/client.ts';
import { Queue } from '../../../sdk/jobs/queue/queue.ts';
import { Worker } from '../../../sdk/jobs/worker/worker.ts';

export type TrialLoad = {
  readonly messages: number;
  readonly payloadBytes: number;
  /** Number of concurrent submissions. Ignored if `rate` is set. */
  readonly clients: number;
  /** Submissions per second (open loop). If undefined, the clients run in a closed loop. */
  readonly rate: number | undefined;
  readonly workers: number;
};

/** The outcome of one submitted job. Times are milliseconds since the start of the trial. */
export type MessageRecord = {
  readonly id: string;
  /** Scheduled send time. Latencies are measured from it, to avoid coordinated omission. */
  readonly plannedMs: number;
  outcome: 'acknowledged' | 'refused' | 'open';
  committedMs: number | undefined;
  doneMs: number | undefined;
  /** Number of times a worker started the job. */
  executions: number;
  /** Number of results that the cluster accepted for the job. */
  accepted: number;
};

type Client = ReturnType<typeof connect>;
const queueName = 'evaluation';
const workerConcurrency = 10;
/** The trial ends after this long without progress. */
const stallTimeoutMs = 20_000;
const pollIntervalMs = 100;

/** Submits and processes jobs. Resolves when all acknowledged jobs are done or progress stalls. */
export async function runLoad(
  client: Client,
  load: TrialLoad,
  options: { readonly signal: AbortSignal; readonly onProgress: (completedCount: number) => void },
): Promise<readonly MessageRecord[]> {
  const startedAt = performance.now();
  const nowMs = (): number => performance.now() - startedAt;
  const queue = new Queue(client, queueName);
  const retainedCount = load.messages + 1;
  await queue.configure({ keep: { done: retainedCount, dead: retainedCount } });
  const records = new Map<string, MessageRecord>();
  let lastProgressMs = 0;
  let completedCount = 0;
  const getRecord = (id: string): MessageRecord => records.get(id) as MessageRecord;
  const workers = Array.from({ length: load.workers }, (_, index) => {
    const name = `worker-${index}`;
    const countExecution = ({ id }: { readonly id: string }): void => {
      getRecord(id).executions += 1;
    };
    const worker = new Worker(client, queueName, countExecution, {
      concurrency: workerConcurrency,
      name,
    });
    worker.on('error', () => undefined);
    worker.on('completed', ({ id }) => {
      const record = getRecord(id);
      record.accepted += 1;
      record.doneMs ??= nowMs();
      lastProgressMs = nowMs();
      completedCount += 1;
      options.onProgress(completedCount);
    });
    return worker;
  });
  const submit = async (number: number, plannedMs: number): Promise<void> => {
    const id = `m-${number}`;
    const record = createRecord(id, plannedMs);
    records.set(id, record);
    try {
      await queue.add('message', createPayload(number, load.payloadBytes), { id });
      record.outcome = 'acknowledged';
      record.committedMs = nowMs();
    } catch (error) {
      const isUnknown = !(error instanceof ClusterError) || error.outcome === 'unknown';
      record.outcome = isUnknown ? 'open' : 'refused';
    }
    lastProgressMs = nowMs();
  };
  await (load.rate === undefined
    ? sendClosedLoop(load, submit, nowMs, options.signal)
    : sendAtRate(load.messages, load.rate, submit, nowMs, options.signal));
  const isFinished = (): boolean =>
    [...records.values()].every(
      ({ outcome, accepted }) => outcome !== 'acknowledged' || accepted > 0,
    );
  while (!options.signal.aborted && !isFinished() && nowMs() - lastProgressMs < stallTimeoutMs)
    await wait(pollIntervalMs);
  await Promise.all(workers.map(worker => worker.close({ graceMs: 1000 })));
  queue.close();
  return [...records.values()];
}

const createRecord = (id: string, plannedMs: number): MessageRecord => ({
  id,
  plannedMs,
  outcome: 'open',
  committedMs: undefined,
  doneMs: undefined,
  executions: 0,
  accepted: 0,
});

/** Returns a string whose JSON encoding is `bytes` long, or longer if `number` does not fit. */
const createPayload = (number: number, bytes: number): string =>
  String(number).padEnd(Math.max(0, bytes - 2), 'x');

type SubmitJob = (number: number, plannedMs: number) => Promise<void>;

/** Closed loop: each client sends its next message after the previous response. */
async function sendClosedLoop(
  { clients, messages }: TrialLoad,
  submit: SubmitJob,
  nowMs: () => number,
  signal: AbortSignal,
): Promise<void> {
  let nextIndex = 0;
  const send = async (): Promise<void> => {
    while (nextIndex < messages && !signal.aborted) {
      nextIndex += 1;
      await submit(nextIndex, nowMs());
    }
  };
  await Promise.all(Array.from({ length: clients }, send));
}

/** Open loop: sends each message on schedule without waiting for earlier responses. */
export async function sendAtRate(
  messages: number,
  rate: number,
  submit: SubmitJob,
  nowMs: () => number,
  signal: AbortSignal,
): Promise<void> {
  const startedMs = nowMs();
  const pendingSubmissions: Promise<void>[] = [];
  for (let number = 1; number <= messages && !signal.aborted; number += 1) {
    const plannedMs = startedMs + (1000 * (number - 1)) / rate;
    if (plannedMs > nowMs()) await wait(plannedMs - nowMs());
    pendingSubmissions.push(submit(number, plannedMs));
  }
  await Promise.all(pendingSubmissions);
}

/** Measures the load generator's own limit in messages per second, without a cluster. */
export async function measureGeneratorLimit(load: TrialLoad): Promise<number> {
  const startedAt = performance.now();
  let sentCount = 0;
  const submit = async (number: number): Promise<void> => {
    await Promise.resolve(JSON.stringify(createPayload(number, load.payloadBytes)));
    sentCount += 1;
  };
  await sendClosedLoop(load, submit, () => 0, new AbortController().signal);
  return (1000 * sentCount) / (performance.now() - startedAt);
}

/** Maps the ID of each job in the evaluation queue to whether the job is done. */
export async function listStoredJobs(client: Client): Promise<ReadonlyMap<string, boolean>> {
  const isDoneByJobId = new Map<string, boolean>();
  const filter = { queue: queueName, state: undefined, type: undefined, worker: undefined };
  const quorumReadOptions = { consistency: 'quorum' } as const;
  for (let from: JobCursor | undefined = { line: 0, place: 0 }; from !== undefined;) {
    const page: QueryResult<'jobs.list'> = (
      await client.query('jobs.list', { ...filter, limit: 1000, from }, quorumReadOptions, 10_000)
    ).answer;
    for (const { name, state } of page.jobs) isDoneByJobId.set(name ?? '', state === 'done');
    from = page.next;
  }
  return isDoneByJobId;
}
