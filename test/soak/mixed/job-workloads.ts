import { Queue as BullQueue, Worker as BullWorker, ConnectionClosedError } from 'bullmq';
import { isTerminal } from '../../../src/machines/jobs/job.ts';
import { createBackendFactory } from '../../../src/sdk/bullmq/index.ts';
import { ClusterError } from '../../../src/sdk/client.ts';
import { Queue, Worker } from '../../../src/sdk/jobs/index.ts';
import { until } from '../../fixtures/until.ts';
import { repeat, type Workload } from './workload.ts';

/** Longer than any fault with its recovery. */
const finishMaxMs = 180_000;

function awaitFinished<Result>(queue: Queue<number, Result>, id: string) {
  const readFinished = async () => {
    const job = await queue.finished(id, { waitMs: 10_000 }).catch(() => undefined);
    return job !== undefined && isTerminal(job) && job;
  };
  return until(`job ${id} to finish`, readFinished, finishMaxMs);
}

/** Every added job must finish with its result. No attempt may run twice, and no add may repeat. */
export const runJobs: Workload = async ({ client, recorder, signal }) => {
  const queue = new Queue<number, number>(client, 'soak');
  const runs = new Map<number, { id: string; token: number }[]>();
  const worker = new Worker<number, number>(client, 'soak', ({ id, token, data }) => {
    runs.set(data, [...(runs.get(data) ?? []), { id, token }]);
    return -data;
  });
  worker.on('error', () => recorder.count('worker errors'));
  const unknownAdds = new Map<number, number>();
  await repeat(signal, 20, async number => {
    const { id } = await recorder.persist(
      'jobs',
      () => queue.add('negate', number, { maxAttempts: 100, leaseMs: 5000 }),
      () => unknownAdds.set(number, (unknownAdds.get(number) ?? 0) + 1),
    );
    const { state, result } = await awaitFinished(queue, id);
    recorder.check(state === 'done' && result === -number, `job ${id} is ${state} with ${result}`);
  });
  await worker.close();
  await queue.close();
  for (const [number, attempts] of runs) {
    const jobCount = new Set(attempts.map(({ id }) => id)).size;
    recorder.check(jobCount <= 1 + (unknownAdds.get(number) ?? 0), `job ${number} was added twice`);
    const tokenCount = new Set(attempts.map(({ token }) => token)).size;
    recorder.check(tokenCount === attempts.length, `an attempt of job ${number} ran twice`);
    if (attempts.length > jobCount) recorder.count('jobs with a further attempt');
  }
};

/** BullMQ's errors are not ours, but carry them as their cause. */
function unwrap(error: unknown): never {
  throw error instanceof ConnectionClosedError ? error.cause : error;
}

/** Every job runs exactly once: no worker dies, so a stall or a second run is the cluster's fault. */
export const runBullJobs: Workload = async ({ client, recorder, signal }) => {
  const [factory, options] = [createBackendFactory(client) as never, { connection: {} }];
  const queue = new BullQueue<number, number>('soak-bull', options, factory);
  const runCounts = new Map<number, number>();
  const negate = async ({ data }: { data: number }): Promise<number> => {
    runCounts.set(data, (runCounts.get(data) ?? 0) + 1);
    return -data;
  };
  const workerOptions = { ...options, concurrency: 3, removeOnComplete: { count: 100 } };
  const workers = [1, 2].map(() => new BullWorker('soak-bull', negate, workerOptions, factory));
  for (const worker of workers) {
    worker.on('error', () => recorder.count('BullMQ worker errors'));
    worker.on('stalled', id => recorder.check(false, `BullMQ job ${id} stalled`));
  }
  await repeat(signal, 40, async number => {
    // The ID makes it safe to repeat an add whose outcome is unknown.
    const jobOptions = { jobId: `job-${number}`, delay: number % 10 === 0 ? 50 : 0 };
    await recorder.persist('BullMQ jobs', () =>
      queue.add('negate', number, jobOptions).catch(unwrap),
    );
    const readFinished = async () => {
      const job = await queue.getJob(jobOptions.jobId).catch(() => undefined);
      return job?.finishedOn !== undefined && job;
    };
    const { returnvalue } = await until(
      `BullMQ job ${number} to finish`,
      readFinished,
      finishMaxMs,
    );
    recorder.check(returnvalue === -number, `BullMQ job ${number} returned ${returnvalue}`);
  });
  for (const closable of [...workers, queue]) await closable.close();
  for (const [number, count] of runCounts)
    recorder.check(count === 1, `BullMQ job ${number} ran ${count} times`);
};

/** Each order counts itself in a step, gets its message, and runs no step again after its result. */
export const runSteps: Workload = async ({ client, recorder, signal }) => {
  const queue = new Queue<number, unknown>(client, 'soak-steps');
  const countedIds = new Set<string>();
  const worker = new Worker<number, unknown>(
    client,
    'soak-steps',
    async ({ id }, { step, sleep, receive }) => {
      await step(
        'count',
        ({ commit }) => {
          recorder.check(!countedIds.has(id), `a stored step of ${id} ran again`);
          return commit(null, { success: [{ op: 'increment', key: 'orders', by: 1 }] });
        },
        { maxAttempts: 100 },
      );
      countedIds.add(id);
      const approval = await receive('approval');
      await sleep('cool-off', 20);
      return step('ship', () => approval, { maxAttempts: 100 });
    },
  );
  worker.on('error', () => recorder.count('worker errors'));
  let orderCount = 0;
  await repeat(signal, 100, async number => {
    const id = `order-${number}`;
    await recorder.persist('orders', () => queue.add('order', number, { id, maxAttempts: 100 }));
    orderCount += 1;
    // After an unknown outcome, the first message may already have finished the job.
    let isInDoubt = false;
    const send = () =>
      queue.send(id, 'approval', number).catch(error => {
        if (!isInDoubt || error instanceof ClusterError) throw error;
      });
    await recorder.persist('messages', send, () => {
      isInDoubt = true;
    });
    const { state, result } = await awaitFinished(queue, id);
    recorder.check(state === 'done' && result === number, `${id} is ${state} with ${result}`);
  });
  await worker.close();
  await queue.close();
  const counted = Number((await client.kv.text().get('orders'))?.value);
  recorder.check(counted === orderCount, `${orderCount} orders counted ${counted}`);
};
