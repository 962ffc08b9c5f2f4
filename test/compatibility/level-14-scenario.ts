import { formatStepKey } from '../../src/machines/jobs/steps/step.ts';
import { toNewJob } from '../../src/sdk/bullmq/jobs.ts';
import type { TestCluster } from '../fixtures/test-cluster.ts';
import { type Exchange, RecordingClient } from './scenario.ts';

/*
 * The requests for feature level 14: steps and messages, a large result, a partial `keep`, and
 * BullMQ's imports, sweeps and flows in parts. The services of the other scenarios cover its
 * placement. Recorded responses are matched by position, so append new requests at the end of
 * `probeLevel14`.
 */

const hourMs = 3_600_000;
const atMs = Date.UTC(2026, 0);
/** Just above the limit of level 13. */
const largeResult = 'r'.repeat(66_000);
const stepJobs = ['waiting', 'running', 'large', 'cancelled', 'promoted'];

type Claim = { readonly id: string; readonly token: number };

export async function claim(http: RecordingClient, queue: string): Promise<readonly Claim[]> {
  const request = { worker: queue, queues: [queue], max: 10, leaseMs: hourMs };
  const { jobs } = await http.send<{ jobs: Claim[] }>('POST /v1/jobs/claim', request);
  return jobs.map(({ id, token }) => ({ id, token }));
}

export const reportSteps = (http: RecordingClient, job: Claim | undefined, ...steps: object[]) =>
  http.send('POST /v1/steps', { steps: steps.map(step => ({ ...job, ...step })) });

export const start = (name: string) => ({ action: 'start', name, maxAttempts: 3 });
const receive = (name: string) => ({ action: 'receive', name, index: 0 });

const sendBullmq = (http: RecordingClient, ...operations: object[]) =>
  http.send('POST /v1/bullmq/write', { operations });

const createBullJob = (queue: string, id: string) =>
  toNewJob(queue, { name: id, data: '{"text":"Grüße"}', opts: {}, timestamp: atMs }, id);

export async function writeLevel14(cluster: TestCluster, name: string): Promise<Exchange[]> {
  const http = new RecordingClient(cluster);
  await writeSteps(http, `${name}-steps`);
  await writeBullmqParts(http, `${name}-imported`);
  return http.exchanges;
}

/** Leaves a job that waits for a message, and one with a running step and an unread message. */
async function writeSteps(http: RecordingClient, queue: string): Promise<void> {
  await http.send(`PATCH /v1/queues/${queue}`, { keep: { dead: 5 } });
  const toJob = (id: string, index: number) => ({
    ...{ id: `${queue}-${id}`, queue, payload: id },
    ...(index > 2 && { delayMs: 24 * hourMs }),
  });
  await http.send('POST /v1/jobs', stepJobs.map(toJob));
  const [waiting, running, large] = await claim(http, queue);
  await reportSteps(
    http,
    waiting,
    ...[start('charge'), { action: 'complete', name: 'charge', result: { receipt: 'Grüße' } }],
    ...[start('mail'), { action: 'fail', name: 'mail', attempt: 1, error: { message: 'refused' } }],
    { action: 'sleep', name: 'cool-off', delayMs: 24 * hourMs },
    receive('approval'),
  );
  await reportSteps(http, waiting, {
    action: 'suspend',
    keys: [formatStepKey({ kind: 'receive', name: 'approval', index: 0 })],
  });
  await reportSteps(http, running, start('reserve'), start('ship'));
  await http.send(`POST /v1/jobs/${running?.id}/messages`, { name: 'early', data: [1, 2] });
  await http.send(`POST /v1/jobs/${large?.id}/complete`, {
    token: large?.token,
    result: largeResult,
  });
  const then = [
    { op: 'complete_step', job: running?.id, token: running?.token, name: 'reserve', result: 3 },
    { op: 'cancel_job', job: `${queue}-cancelled` },
    { op: 'promote_job', job: `${queue}-promoted` },
  ];
  await http.send('POST /v1/txn', { then });
}

/** Leaves imported jobs, a flow that was added in parts, and a part that is not added yet. */
async function writeBullmqParts(http: RecordingClient, queue: string): Promise<void> {
  const toRecord = (id: string, state: string) => ({
    ...{ type: 'job', id, job: createBullJob(queue, id), state, dueAtMs: 0, logs: ['from Redis'] },
    ...{ attemptsMade: 1, startCount: 1, stallCount: 0, processedAtMs: atMs, finishedAtMs: atMs },
    ...(state === 'completed' ? { result: '7' } : { failedReason: 'no paint' }),
  });
  const records = [
    toRecord('done', 'completed'),
    toRecord('dead', 'failed'),
    { type: 'counters', lastId: 40 },
  ];
  const stage = (id: string) => ({
    op: 'bullmq.stage',
    queue,
    id,
    index: 0,
    jobs: [createBullJob(queue, id)],
  });
  await sendBullmq(http, {
    op: 'bullmq.configure',
    queue,
    change: { type: 'pause', isPaused: true },
  });
  await sendBullmq(http, { op: 'bullmq.import', queue, records });
  const action = { type: 'retry', state: 'failed', untilMs: atMs + 1 };
  await sendBullmq(http, { op: 'bullmq.sweep', queue, atMs, action, limit: 10 });
  await sendBullmq(http, stage('added'), stage('staged'));
  await sendBullmq(http, { op: 'bullmq.addStaged', queue, id: 'added', atMs, partCount: 1 });
}

/** Reads what `writeLevel14` wrote, then continues to write on top of it. */
export async function probeLevel14(cluster: TestCluster): Promise<Exchange[]> {
  const http = new RecordingClient(cluster);
  for (const name of ['snapshot', 'tail']) {
    await probeSteps(http, `${name}-steps`);
    const queue = `${name}-imported`;
    const queries = ['done', 'dead', 'added'].map(id => ({ query: 'bullmq.job', queue, id }));
    await http.send('POST /v1/bullmq/read', { queries });
    await sendBullmq(http, { op: 'bullmq.addStaged', queue, id: 'staged', atMs, partCount: 1 });
    await sendBullmq(http, {
      op: 'bullmq.add',
      atMs,
      jobs: [createBullJob(queue, '')],
      isFlow: false,
    });
  }
  return [...http.exchanges, ...(await writeLevel14(cluster, 'new'))];
}

async function probeSteps(http: RecordingClient, queue: string): Promise<void> {
  await http.send(`GET /v1/queues/${queue}`);
  for (const id of stepJobs) await http.send(`GET /v1/jobs/${queue}-${id}`);
  for (const id of ['waiting', 'running']) await http.send(`GET /v1/jobs/${queue}-${id}/steps`);
  await http.send(`POST /v1/jobs/${queue}-waiting/messages`, { name: 'approval', data: 'ada' });
  const resumed = (await claim(http, queue)).find(({ id }) => id === `${queue}-waiting`);
  await reportSteps(http, resumed, start('charge'), start('mail'), receive('approval'));
}
