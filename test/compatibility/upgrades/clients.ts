import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import type { ExecutionContext } from 'ava';
import * as currentSdk from '../../../src/sdk/client.ts';
import { Queue, Worker } from '../../../src/sdk/jobs/index.ts';
import type { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { openClient, transports } from '../../sdk/client/conformance.ts';
import { startOrderedAppends } from '../../sdk/client/ordered-appends.ts';
import ledgerMachine from '../ledger-machine.ts';

/* The clients that use a cluster while it is upgraded. */

export type LoadClient = {
  /** The number of calls that have succeeded. */
  readonly count: () => number;
  /** Ends the calls, and checks their results. */
  readonly stop: () => Promise<void>;
};

const backlogSize = 50;
const slowPauseMs = 500;

/** At full speed, the clients saturate two cores, which makes the scenario's own writes slow. */
export class Pace {
  #pauseMs = 0;

  /** A client awaits this between two calls. */
  readonly pause = async (): Promise<void> => {
    if (this.#pauseMs > 0) await wait(this.#pauseMs);
  };

  /** Slows the clients down during the action, and returns when they are at full speed again. */
  async slowDuring(action: () => Promise<unknown>): Promise<void> {
    this.#pauseMs = slowPauseMs;
    await action();
    this.#pauseMs = 0;
    await wait(slowPauseMs);
  }
}

/** Increments a key and reads it back in a loop. The SDK hides leader changes: no call may fail. */
export function startCounter(
  t: ExecutionContext,
  cluster: TestCluster,
  sdk: typeof currentSdk,
  key: string,
  pace: Pace,
) {
  const client = sdk.connect({ config: join(cluster.folder, 'client.json') });
  const keys = new sdk.TextKeys(client, { timeoutMs: 10_000 });
  let count = 0;
  let isStopped = false;
  const workload = t.notThrowsAsync(async () => {
    while (!isStopped && cluster.isRunning) {
      await keys.add(key, 1);
      count += 1;
      const value = await keys.get(key);
      if (value !== String(count)) throw new Error(`${key} is ${value} after ${count} increments`);
      await pace.pause();
    }
  });
  const stop = async (): Promise<void> => {
    isStopped = true;
    await workload;
  };
  t.teardown(() => client.close());
  return { count: () => count, stop };
}

/** Adds 1 to one account from several loops. Each call must succeed, and take effect once. */
export function startDeposits(t: ExecutionContext, cluster: TestCluster, pace: Pace) {
  const client = currentSdk.createClient({ endpoints: [cluster.url], timeoutMs: 30_000 });
  const { commands, queries } = client.machine(ledgerMachine);
  const balances = new Set<number>();
  let count = 0;
  let isStopped = false;
  const loops = Array.from({ length: 4 }, async () => {
    while (!isStopped && cluster.isRunning) {
      balances.add(await commands.add({ account: 'load', amount: 1 }));
      count += 1;
      await pace.pause();
    }
  });
  const workload = t.notThrowsAsync(Promise.all(loops));
  const stop = async (): Promise<void> => {
    isStopped = true;
    await workload;
    t.deepEqual([balances.size, (await queries.read()).balances['load']], [count, count]);
  };
  t.teardown(() => client.close());
  return { count: () => count, stop };
}

/** Appends concurrently over both transports. */
export const startAppends = (t: ExecutionContext, cluster: TestCluster, pace: Pace) =>
  transports.map(transport => {
    const client = openClient(cluster, transport);
    t.teardown(() => client.close());
    return startOrderedAppends(client, transport, () => wait(200).then(pace.pause));
  });

/** Processes jobs with current, prefetching workers over gRPC and HTTP, and returns their number. */
export async function processJobs(
  t: ExecutionContext,
  cluster: TestCluster,
  name: string,
): Promise<number> {
  const client = currentSdk.connect({ config: join(cluster.folder, 'client.json') });
  t.teardown(() => client.close());
  const errors: Error[] = [];
  const jobs = Array.from({ length: backlogSize }, (_, data) => ({ type: 'work', data }));
  const drain = async (connection: typeof client | string, index: number): Promise<void> => {
    const queue = new Queue(connection, `${name}-worker-${index}`);
    await queue.addBulk(jobs);
    const worker = new Worker(connection, queue.name, () => 1, { concurrency: 2, prefetch: 8 });
    worker.on('error', error => errors.push(error));
    t.teardown(() => worker.close({ graceMs: 0 }));
    await until('the jobs', async () => (await queue.counts()).done === backlogSize);
    await worker.close();
  };
  await Promise.all([client, cluster.url].map(drain));
  t.deepEqual(errors, []);
  return 2 * backlogSize;
}
