import { setTimeout as wait } from 'node:timers/promises';
import { parentPort, workerData } from 'node:worker_threads';
import { createClient } from '../../../src/sdk/client.ts';
import { Worker } from '../../../src/sdk/jobs/index.ts';
import type { Access } from './neighbour-cluster.ts';

/* The well-behaved client, with the SDK's default deadlines. It answers each message with a report. */

export type NeighbourOptions = {
  readonly endpoints: readonly string[];
  readonly access: Access;
  /** A queue with a backlog, because no job can be added once the load has reached the quota. */
  readonly queue: string;
};

/** What has happened since the previous report. */
export type NeighbourReport = {
  /** Of the writes, the reads, and the time from a write to its watch event. */
  readonly latenciesMs: number[];
  readonly failures: string[];
  lostLeases: number;
  repeatedJobs: number;
  jobs: number;
};

const callPauseMs = 20;
const jobMs = 200;
const ttlMs = 5000;
const eventMaxMs = 10_000;

const { endpoints, access, queue } = workerData as NeighbourOptions;
const client = createClient({ endpoints, ...access });
const keys = client.kv.text();
const createReport = (): NeighbourReport => ({
  latenciesMs: [],
  failures: [],
  lostLeases: 0,
  repeatedJobs: 0,
  jobs: 0,
});
let report = createReport();
let round: Promise<void> = Promise.resolve();
/** The writes whose watch event has not arrived. */
const sentAtMsByValue = new Map<string, number>();

const recordFailure = (name: string) => (error: Error & { code?: string }) => {
  report.failures.push(`${name}: ${error.code ?? error.message}`);
};

/** Writes a value of a constant size, which the quota always admits, then reads it back. */
async function writeAndRead(number: number): Promise<void> {
  const value = String(number).padStart(12);
  const startMs = performance.now();
  sentAtMsByValue.set(value, startMs);
  await keys.put('neighbour', value).catch(error => {
    sentAtMsByValue.delete(value);
    throw error;
  });
  const writtenMs = performance.now();
  const item = await keys.get('neighbour');
  report.latenciesMs.push(writtenMs - startMs, performance.now() - writtenMs);
  if (item?.value !== value) throw new Error(`read ${item?.value} after writing ${value}`);
}

async function watch(): Promise<void> {
  const events = keys.watch({ key: 'neighbour' });
  await events.ready;
  sentAtMsByValue.clear();
  for await (const { value = '' } of events) {
    const sentAtMs = sentAtMsByValue.get(value);
    if (sentAtMs !== undefined) report.latenciesMs.push(performance.now() - sentAtMs);
    sentAtMsByValue.delete(value);
  }
}

async function holdLease(): Promise<void> {
  const { signal } = await client.leases.grant({ ttlMs });
  await new Promise(resolve => signal.addEventListener('abort', resolve));
  report.lostLeases += 1;
}

async function repeat(name: string, run: (number: number) => Promise<void>): Promise<never> {
  for (let number = 0; ; number += 1) {
    await run(number).catch(recordFailure(name));
    await wait(callPauseMs);
  }
}

const startedJobs = new Set<string>();
new Worker(client, queue, async ({ id }) => {
  report.jobs += 1;
  if (startedJobs.has(id)) report.repeatedJobs += 1;
  startedJobs.add(id);
  await wait(jobMs);
}).on('error', recordFailure('worker'));

parentPort?.on('message', async () => {
  // A call that the load has delayed belongs to this report.
  await round.catch(() => undefined);
  for (const [value, sentAtMs] of sentAtMsByValue) {
    if (performance.now() - sentAtMs < eventMaxMs) continue;
    sentAtMsByValue.delete(value);
    report.failures.push('watch: missing event');
  }
  parentPort?.postMessage(report);
  report = createReport();
});
await Promise.all([
  repeat('keys', number => {
    round = writeAndRead(number);
    return round;
  }),
  repeat('watch', watch),
  repeat('lease', holdLease),
]);
