import type { JobsOptions } from 'bullmq';
import type { TeardownScope } from '../fixtures/teardown-scope.ts';
import type { BullSystem } from './bullmq-systems.ts';
import {
  createCountedTurn,
  type Row,
  repeat,
  type Sample,
  type Turn,
  time,
} from './comparison/row.ts';
import { median } from './measure.ts';
import { payload } from './queue-targets.ts';

/* The BullMQ program that runs on every system. Its handlers do nothing. */

/** The label of the share of the CPU time that BullMQ and its backend use in this process. */
export const clientCpuLabel = 'client CPU';

/** Each row makes V8 optimize other code, which takes a few thousand calls. */
const schedule = { warmUpMs: 9000, turnsPerRun: 3, turnMs: 700 };
const opts: JobsOptions = { removeOnComplete: true };
const job = { name: 'work', data: payload, opts };
const bulkSize = 1000;
const childCount = 9;
const turnMaxMs = 60_000;

let queueCount = 0;

/** Opens a queue that no other row uses, with a function that creates its workers. */
function openQueue({ producer, consumer }: BullSystem, scope: TeardownScope) {
  queueCount += 1;
  const name = `bench-${queueCount}`;
  const queue = new producer.Queue(name, { connection: producer.connection });
  scope.teardown(() => queue.close());
  const createWorker = async (concurrency: number, onStart = (): void => undefined) => {
    const options = { connection: consumer.connection, concurrency, autorun: false };
    const worker = new consumer.Worker(name, async () => onStart(), options);
    scope.teardown(() => worker.close());
    await worker.waitUntilReady();
    /** Resolves once `count` further jobs have completed. Rejects if one is lost. */
    const awaitCompleted = (count: number): Promise<void> =>
      new Promise((resolve, reject) => {
        let left = count;
        const timer = setTimeout(() => reject(new Error(`${left} jobs did not run`)), turnMaxMs);
        const onCompleted = (): void => {
          left -= 1;
          if (left > 0) return;
          clearTimeout(timer);
          worker.off('completed', onCompleted).off('error', reject);
          resolve();
        };
        worker.on('completed', onCompleted).on('error', reject);
      });
    return { worker, awaitCompleted };
  };
  const addBulk = (length: number) => queue.addBulk(Array.from({ length }, () => job));
  return { queue, createWorker, addBulk };
}

/** Runs work that returns its number of jobs, and reports the jobs per second and their CPU time. */
export async function measure(
  system: Pick<BullSystem, 'cpuUs'>,
  run: () => Promise<number>,
): Promise<Sample> {
  const serverBeforeUs = system.cpuUs();
  const [clientBefore, startedAt] = [process.cpuUsage(), performance.now()];
  const count = await run();
  const [{ user, system: kernel }, endedAt] = [process.cpuUsage(clientBefore), performance.now()];
  return {
    value: (1000 * count) / (endedAt - startedAt),
    cpuUs: (system.cpuUs() - serverBeforeUs + user + kernel) / count,
    details: { [clientCpuLabel]: (user + kernel) / count },
  };
}

/** Reports the median of the times that `step` returns. Each step runs `jobCount` jobs. */
const createLatencyTurn =
  (system: BullSystem, jobCount: number, step: () => Promise<number>): Turn =>
  async durationMs => {
    const timesMs: number[] = [];
    const record = async () => timesMs.push(await step());
    const run = async () => jobCount * (await repeat(durationMs, 1, record));
    return { ...(await measure(system, run)), value: median(timesMs) };
  };

const createWorkerRow = (concurrency: number): Row<BullSystem> => ({
  name: `Processing at concurrency ${concurrency}`,
  unit: 'per second',
  schedule,
  prepare: (system, scope) => {
    const { createWorker, addBulk } = openQueue(system, scope);
    return createCountedTurn(100 + 20 * concurrency, async count => {
      const total = concurrency + count;
      for (let left = total; left > 0; left -= bulkSize) await addBulk(Math.min(left, bulkSize));
      await system.maintain?.();
      const { worker, awaitCompleted } = await createWorker(concurrency);
      // BullMQ fills a new worker's slots one round trip at a time, which is not measured.
      const [started, ended] = [awaitCompleted(concurrency), awaitCompleted(total)];
      await Promise.race([started, ended, worker.run()]);
      const sample = await measure(system, async () => {
        await ended;
        return count;
      });
      await worker.close();
      return sample;
    });
  },
});

const createAddRow = (name: string, loops: number, jobsPerCall = 1): Row<BullSystem> => ({
  name,
  unit: 'per second',
  schedule,
  prepare: (system, scope) => {
    const { queue, addBulk } = openQueue(system, scope);
    const add = () => (jobsPerCall > 1 ? addBulk(jobsPerCall) : queue.add(job.name, payload, opts));
    return async durationMs => {
      const run = async () => jobsPerCall * (await repeat(durationMs, loops, add));
      const sample = await measure(system, run);
      await system.maintain?.();
      await queue.drain();
      return sample;
    };
  },
});

const addToStartRow: Row<BullSystem> = {
  name: 'From adding a job to its start',
  unit: 'ms',
  schedule,
  prepare: async (system, scope) => {
    const { queue, createWorker } = openQueue(system, scope);
    let startedAt = 0;
    const { worker, awaitCompleted } = await createWorker(1, () => {
      startedAt = performance.now();
    });
    void worker.run();
    return createLatencyTurn(system, 1, async () => {
      // The worker must be waiting again before the next job arrives.
      await new Promise(resolve => setTimeout(resolve, 5));
      const addedAt = performance.now();
      await Promise.all([awaitCompleted(1), queue.add(job.name, payload, opts)]);
      return startedAt - addedAt;
    });
  },
};

const flowRow: Row<BullSystem> = {
  name: `From adding a flow of ${childCount + 1} jobs to its end`,
  unit: 'ms',
  schedule,
  prepare: async (system, scope) => {
    const { queue, createWorker } = openQueue(system, scope);
    const flows = new system.producer.FlowProducer({ connection: system.producer.connection });
    scope.teardown(() => flows.close());
    const { worker, awaitCompleted } = await createWorker(10);
    void worker.run();
    const node = { ...job, queueName: queue.name };
    const flow = { ...node, children: Array.from({ length: childCount }, () => node) };
    return createLatencyTurn(system, childCount + 1, () =>
      time(() => Promise.all([awaitCompleted(childCount + 1), flows.add(flow)])),
    );
  },
};

export const bullmqRows: readonly Row<BullSystem>[] = [
  createWorkerRow(50),
  createWorkerRow(10),
  createWorkerRow(1),
  addToStartRow,
  flowRow,
  createAddRow('Adding one job at a time', 1),
  createAddRow('Adding with 50 concurrent calls', 50),
  createAddRow(`Adding with addBulk of ${bulkSize}`, 1, bulkSize),
];
