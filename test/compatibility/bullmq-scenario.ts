import { FlowProducer, type Job, Queue, Worker } from 'bullmq';
import { createBackendFactory } from '../../src/sdk/bullmq/index.ts';
import { createClient } from '../../src/sdk/client.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import type { TestCluster } from '../fixtures/test-cluster.ts';
import type { Exchange } from './scenario.ts';

/*
 * The calls of the package `bullmq` behind the recorded data. Recorded results are matched by
 * position, so append new calls at the end of `probeBullmq`.
 */

const dayMs = 24 * 60 * 60 * 1000;
/** BullMQ's delays end on the client's clock, so they must outlast every later run of the tests. */
const centuryMs = 36_500 * dayMs;
const startDate = Date.UTC(2200, 0);
const token = 'lock-token';
const jobIds = 'done dead retrying active urgent minor plain delayed first parent child-1 child-2';

/** The number of jobs that `writeBullmq` leaves: those above, and that of the scheduler. */
export const bullmqJobCount = jobIds.split(' ').length + 1;

type BullQueue = { readonly queue: Queue; readonly flows: FlowProducer; take(): Promise<Job> };

/** Leaves jobs in every state, a half-finished flow, a scheduler and the queue's settings. */
export const writeBullmq = (cluster: TestCluster, name: string): Promise<void> =>
  withQueue(cluster, name, async ({ queue, flows, take }) => {
    const add = (jobId: string, options = {}) =>
      queue.add(`paint-${jobId}`, { jobId, text: 'Grüße' }, { jobId, ...options });
    const addAndTake = (jobId: string, options = {}) => add(jobId, options).then(take);
    await queue.setGlobalConcurrency(50);
    await (await addAndTake('done')).moveToCompleted({ coats: 2 }, token, false);
    await (await addAndTake('dead')).moveToFailed(createError('no paint'), token, false);
    const retrying = await addAndTake('retrying', { attempts: 3, backoff: centuryMs });
    await retrying.moveToFailed(createError('too cold'), token, false);
    const active = await addAndTake('active', { jobId: 'active-job' });
    await active.updateProgress({ percent: 40 });
    await active.log('started');
    await active.log('halfway');

    const toNode = (jobId: string) => ({ name: jobId, queueName: queue.name, opts: { jobId } });
    await flows.add({ ...toNode('parent'), children: ['child-1', 'child-2'].map(toNode) });
    await (await take()).moveToCompleted('first half', token, false);

    await add('minor', { priority: 9 });
    await add('urgent', { priority: 2 });
    await add('plain', { deduplication: { id: 'once' } });
    await add('first', { lifo: true });
    await add('delayed', { jobId: 'delayed-job', delay: centuryMs });
    await (await add('removed')).remove();
    await queue.upsertJobScheduler(
      'yearly',
      { pattern: '0 3 1 6 *', tz: 'UTC', startDate },
      { name: 'inspect', data: { round: name } },
    );
  });

/** Reads what `writeBullmq` wrote, then processes those jobs. */
export async function probeBullmq(cluster: TestCluster): Promise<Exchange[]> {
  const exchanges: Exchange[] = [];
  const recorderFor = (name: string) => (call: string, result: unknown) => {
    const body = JSON.parse(JSON.stringify(result ?? null));
    exchanges.push({ request: `BullMQ ${name} ${call}`, status: 200, body });
  };
  for (const name of ['snapshot', 'tail']) {
    await withQueue(cluster, name, async bull => {
      await readQueue(bull.queue, recorderFor(name));
      await processQueue(bull, recorderFor(name));
    });
  }
  await writeBullmq(cluster, 'new');
  await withQueue(cluster, 'new', ({ queue }) => readQueue(queue, recorderFor('new')));
  return exchanges;
}

type Recorder = (call: string, result: unknown) => void;

/** Recorded releases have the IDs `active` and `delayed`, which BullMQ now refuses for new jobs. */
const findId = async (queue: Queue, id: string): Promise<string> =>
  (await queue.getJob(id)) === undefined ? `${id}-job` : id;

async function readQueue(queue: Queue, record: Recorder): Promise<void> {
  record('getJobCounts', await queue.getJobCounts());
  for (const id of jobIds.split(' '))
    record(`getJob ${id}`, await describeJob(queue, await findId(queue, id)));
  record('getJobLogs', await queue.getJobLogs(await findId(queue, 'active')));
  record('getDependencies', await (await requireJob(queue, 'parent')).getDependencies());
  record('getJobSchedulers', await queue.getJobSchedulers());
  record('getDeduplicationJobId', await queue.getDeduplicationJobId('once'));
  record('getGlobalConcurrency', await queue.getGlobalConcurrency());
}

async function processQueue({ queue, take }: BullQueue, record: Recorder): Promise<void> {
  record('add duplicate', (await queue.add('again', {}, { deduplication: { id: 'once' } })).id);
  const active = await requireJob(queue, await findId(queue, 'active'));
  record('log', await active.log('resumed'));
  await active.moveToCompleted('with the recorded lock', token, false);
  await (await requireJob(queue, 'dead')).retry();
  for (const job of await queue.getDelayed()) await job.promote();
  const order: unknown[] = [];
  while ((await queue.getJobCountByTypes('waiting', 'prioritized')) > 0) {
    const job = await take();
    order.push(job.id);
    await job.moveToCompleted(job.name, token, false);
  }
  record('order of jobs', order);
  record('getChildrenValues', await (await requireJob(queue, 'parent')).getChildrenValues());
  record('next run', (await queue.getJobScheduler('yearly'))?.next);
  record('getJobCounts after processing', await queue.getJobCounts());
}

/** Selects the stored fields, so that a new version of `bullmq` can add others. */
async function describeJob(queue: Queue, id: string): Promise<object> {
  const job = await requireJob(queue, id);
  const { name, data, priority, progress, returnvalue, failedReason, stacktrace, parentKey } = job;
  const { attemptsMade, attemptsStarted, delay, timestamp, processedOn, finishedOn } = job;
  return {
    ...{ name, data, priority, progress, returnvalue, failedReason, stacktrace, parentKey },
    ...{ attemptsMade, attemptsStarted, delay, timestamp, processedOn, finishedOn },
    attempts: job.opts.attempts,
    state: await job.getState(),
  };
}

async function requireJob(queue: Queue, id: string): Promise<Job> {
  const job = await queue.getJob(id);
  if (job === undefined) throw new Error(`the queue ${queue.name} has no job ${id}`);
  return job;
}

/** A real stack would put the paths of the recording machine into the data. */
const createError = (message: string): Error =>
  Object.assign(new Error(message), { stack: `Error: ${message}\n    at paint (paint.js:1:1)` });

async function withQueue(
  cluster: TestCluster,
  name: string,
  run: (bull: BullQueue) => Promise<void>,
): Promise<void> {
  const isSecured = cluster.url.startsWith('https');
  const access = isSecured && { token: cluster.security.adminToken, ca: cluster.security.ca };
  const client = createClient({ endpoints: [cluster.url], ...access });
  const factory = createBackendFactory(client) as never;
  const options = { connection: {} };
  const queue = new Queue(`${name}-bull`, options, factory);
  const flows = new FlowProducer(options, factory);
  const workerOptions = { ...options, lockDuration: dayMs, skipStalledCheck: true };
  const worker = new Worker(queue.name, null, workerOptions, factory);
  const scope = new TeardownScope();
  for (const resource of [client, queue, flows]) scope.teardown(() => resource.close());
  scope.teardown(() => worker.close(true));
  try {
    await run({ queue, flows, take: () => worker.getNextJob(token, { block: false }) });
  } finally {
    await scope.end();
  }
}
