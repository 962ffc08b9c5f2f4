import { setTimeout as wait } from 'node:timers/promises';
import { ClusterError } from '../../../common/errors/cluster-error.ts';
import type { JobPlace } from '../../../machines/jobs/queue-index.ts';
import type { QueryAnswer } from '../../../machines/runtime/registry.ts';
import type { connect } from '../../../sdk/client.ts';
import { Queue } from '../../../sdk/jobs/queue.ts';
import { Worker } from '../../../sdk/jobs/worker.ts';

export type Load = {
  readonly messages: number;
  readonly payloadBytes: number;
  /** Number of concurrent submissions. Ignored if `rate` is set. */
  readonly clients: number;
  /** Submissions per second (open loop). If undefined, the clients run in a closed loop. */
  readonly rate: number | undefined;
  readonly workers: number;
};

/** The outcome of one submitted job. Times are milliseconds since the start of the trial. */
export type MessageFate = {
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
const slotsPerWorker = 10;
/** The trial ends after this long without progress. */
const patienceMs = 20_000;
const pollMs = 100;

/** Submits and processes jobs. Resolves when all acknowledged jobs are done or progress stalls. */
export async function runLoad(
  client: Client,
  load: Load,
  watch: { readonly signal: AbortSignal; readonly moved: (done: number) => void },
): Promise<readonly MessageFate[]> {
  const startedAt = performance.now();
  const nowMs = (): number => performance.now() - startedAt;
  const queue = new Queue(client, queueName);
  const kept = load.messages + 1;
  await queue.configure({ keep: { done: kept, dead: kept } });
  const fates = new Map<string, MessageFate>();
  let lastMoveMs = 0;
  let done = 0;
  const note = (id: string): MessageFate => fates.get(id) as MessageFate;
  const workers = Array.from({ length: load.workers }, (_, place) => {
    const name = `worker-${place}`;
    const handle = ({ id }: { readonly id: string }): void => {
      note(id).executions += 1;
    };
    const worker = new Worker(client, queueName, handle, { concurrency: slotsPerWorker, name });
    worker.on('error', () => undefined);
    worker.on('completed', ({ id }) => {
      const fate = note(id);
      fate.accepted += 1;
      fate.doneMs ??= nowMs();
      lastMoveMs = nowMs();
      done += 1;
      watch.moved(done);
    });
    return worker;
  });
  const submit = async (number: number, plannedMs: number): Promise<void> => {
    const id = `m-${number}`;
    const fate = fateOf(id, plannedMs);
    fates.set(id, fate);
    try {
      await queue.add('message', payloadOf(number, load.payloadBytes), { id });
      fate.outcome = 'acknowledged';
      fate.committedMs = nowMs();
    } catch (error) {
      const isOpen = !(error instanceof ClusterError) || error.outcome === 'unknown';
      fate.outcome = isOpen ? 'open' : 'refused';
    }
    lastMoveMs = nowMs();
  };
  await (load.rate === undefined
    ? sendInTurn(load, submit, nowMs, watch.signal)
    : sendAtRate(load.messages, load.rate, submit, nowMs, watch.signal));
  const isOver = (): boolean =>
    [...fates.values()].every(
      ({ outcome, accepted }) => outcome !== 'acknowledged' || accepted > 0,
    );
  while (!watch.signal.aborted && !isOver() && nowMs() - lastMoveMs < patienceMs)
    await wait(pollMs);
  await Promise.all(workers.map(worker => worker.close({ graceMs: 1000 })));
  queue.close();
  return [...fates.values()];
}

const fateOf = (id: string, plannedMs: number): MessageFate => ({
  ...{ id, plannedMs, outcome: 'open', committedMs: undefined, doneMs: undefined },
  ...{ executions: 0, accepted: 0 },
});

/** Returns a string whose JSON encoding is `bytes` long, or longer if `number` does not fit. */
const payloadOf = (number: number, bytes: number): string =>
  String(number).padEnd(Math.max(0, bytes - 2), 'x');

type Submit = (number: number, plannedMs: number) => Promise<void>;

/** Closed loop: each client sends its next message after the previous response. */
async function sendInTurn(
  { clients, messages }: Load,
  submit: Submit,
  nowMs: () => number,
  signal: AbortSignal,
): Promise<void> {
  let next = 0;
  const send = async (): Promise<void> => {
    while (next < messages && !signal.aborted) {
      next += 1;
      await submit(next, nowMs());
    }
  };
  await Promise.all(Array.from({ length: clients }, send));
}

/** Open loop: sends each message on schedule without waiting for earlier responses. */
export async function sendAtRate(
  messages: number,
  rate: number,
  submit: Submit,
  nowMs: () => number,
  signal: AbortSignal,
): Promise<void> {
  const startedMs = nowMs();
  const underWay: Promise<void>[] = [];
  for (let number = 1; number <= messages && !signal.aborted; number += 1) {
    const plannedMs = startedMs + (1000 * (number - 1)) / rate;
    if (plannedMs > nowMs()) await wait(plannedMs - nowMs());
    underWay.push(submit(number, plannedMs));
  }
  await Promise.all(underWay);
}

/** Measures the load generator's own limit in messages per second, without a cluster. */
export async function ceilingOf(load: Load): Promise<number> {
  const startedAt = performance.now();
  let sent = 0;
  const submit = async (number: number): Promise<void> => {
    await Promise.resolve(JSON.stringify(payloadOf(number, load.payloadBytes)));
    sent += 1;
  };
  await sendInTurn(load, submit, () => 0, new AbortController().signal);
  return (1000 * sent) / (performance.now() - startedAt);
}

/** Maps the ID of each job in the evaluation queue to whether the job is done. */
export async function heldBy(client: Client): Promise<ReadonlyMap<string, boolean>> {
  const held = new Map<string, boolean>();
  const chosen = { queue: queueName, state: undefined, type: undefined, worker: undefined };
  const demand = { consistency: 'quorum' } as const;
  for (let from: JobPlace | undefined = { line: 0, place: 0 }; from !== undefined; ) {
    const page: QueryAnswer<'jobs.list'> = (
      await client.query('jobs.list', { ...chosen, limit: 1000, from }, demand, 10_000)
    ).answer;
    for (const { name, state } of page.jobs) held.set(name ?? '', state === 'done');
    from = page.next;
  }
  return held;
}
