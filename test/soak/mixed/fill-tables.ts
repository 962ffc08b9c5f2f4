import { Queue as BullQueue, Worker as BullWorker } from 'bullmq';
import { indexedBatchesMax } from '../../../src/machines/journal/state.ts';
import { createBackendFactory } from '../../../src/sdk/bullmq/index.ts';
import type { Client } from '../../../src/sdk/client.ts';
import { Queue, Worker } from '../../../src/sdk/jobs/index.ts';
import { until } from '../../fixtures/until.ts';

/*
 * Some tables have a fixed limit that the workloads would reach only after hours. Until then, their
 * growth looks like a leak and can hide one.
 */

const concurrency = 100;
/** Each job causes at least three events. A stream and its archive keep under 80,000. */
const jobCount = 30_000;
const bulkSize = 500;
const drainMaxMs = 300_000;

async function fillJournalIndex(client: Client): Promise<void> {
  const appendShare = async (): Promise<void> => {
    for (let count = 0; count < indexedBatchesMax / concurrency; count += 1) {
      await client.log.append([{}]);
    }
  };
  await Promise.all(Array.from({ length: concurrency }, appendShare));
}

type Closable = { close(): Promise<void> | void };

async function fillEvents<Job>(
  queue: Closable & { addBulk(jobs: NoInfer<Job>[]): Promise<unknown> },
  job: Job,
  startWorker: (handler: () => Promise<void>) => Closable,
): Promise<void> {
  let runCount = 0;
  const worker = startWorker(async () => {
    runCount += 1;
  });
  for (let addedCount = bulkSize; addedCount <= jobCount; addedCount += bulkSize) {
    await queue.addBulk(Array.from({ length: bulkSize }, () => job));
    await until(`${addedCount} jobs to run`, () => runCount >= addedCount, drainMaxMs);
  }
  await worker.close();
  await queue.close();
}

/** Fills the journal's index of batches, and the event streams of jobs and BullMQ with their archives. */
export async function fillTables(client: Client): Promise<void> {
  await fillJournalIndex(client);
  await fillEvents(
    new Queue<number>(client, 'fill'),
    { type: 'fill', data: 1 },
    handler => new Worker(client, 'fill', handler, { concurrency }),
  );
  const [factory, options] = [createBackendFactory(client) as never, { connection: {} }];
  const workerOptions = { ...options, concurrency, removeOnComplete: { count: 0 } };
  await fillEvents(
    new BullQueue<number>('fill-bull', options, factory),
    { name: 'fill', data: 1 },
    handler => new BullWorker('fill-bull', handler, workerOptions, factory),
  );
}
