import { join } from 'node:path';
import type { ExecutionContext, TestFn } from 'ava';
import { FlowProducer, type Job, type Processor, Queue, QueueEvents, Worker } from 'bullmq';
import { createBackendFactory } from '../../../src/sdk/bullmq/index.ts';
import { connect } from '../../../src/sdk/connect.ts';
import { sharedCluster } from '../../fixtures/shared-cluster.ts';
import { until } from '../../fixtures/until.ts';

type Cluster = Parameters<typeof createBackendFactory>[0];
const connection = {};
let queueCount = 0;

/** A new queue of the real BullMQ, and factories for objects that are closed at test teardown. */
export class BullFixture {
  readonly cluster: Cluster;
  readonly queue: Queue;
  readonly #t: ExecutionContext;
  readonly #factory;

  constructor(t: ExecutionContext, cluster: Cluster) {
    this.#t = t;
    this.cluster = cluster;
    this.#factory = createBackendFactory(cluster) as never;
    this.queue = this.createQueue();
  }

  createQueue(name?: string, options = {}): Queue {
    queueCount += 1;
    return this.#closeLater(
      new Queue(name ?? `bull-${queueCount}`, { connection, ...options }, this.#factory),
    );
  }

  work(processor: Processor | null, options = {}, { name } = this.queue): Worker {
    const worker = new Worker(name, processor, { connection, ...options }, this.#factory);
    this.#t.teardown(() => worker.close(true));
    return worker;
  }

  /** Takes the next job by hand. Its lock's token is `token`. */
  async take(options = {}, queue = this.queue): Promise<Job> {
    return await this.work(null, options, queue).getNextJob('token', { block: false });
  }

  async listen(options = {}): Promise<QueueEvents> {
    const events = this.#closeLater(
      new QueueEvents(this.queue.name, { connection, ...options }, this.#factory),
    );
    await events.waitUntilReady();
    return events;
  }

  createFlows(): FlowProducer {
    return this.#closeLater(new FlowProducer({ connection }, this.#factory));
  }

  async untilState(job: Job, state: string): Promise<Job> {
    await until(`job ${job.id} to be ${state}`, async () => (await job.getState()) === state);
    return (await this.createQueue(job.queueName).getJob(job.id as string)) as Job;
  }

  #closeLater<Closable extends { close(): Promise<void> }>(closable: Closable): Closable {
    this.#t.teardown(() => closable.close());
    return closable;
  }
}

/** Starts one cluster for the file. `both` runs a test over gRPC and over HTTP. */
export function useCluster(test: TestFn) {
  let client: ReturnType<typeof connect> | undefined;
  test.serial.after.always(() => client?.close());
  const { getCluster, request } = sharedCluster(test);
  type Run = (t: ExecutionContext, fixture: BullFixture) => Promise<void>;
  const overHttp = (title: string, run: Run): void =>
    test.serial(title, t => run(t, new BullFixture(t, getCluster().url)));
  const both = (title: string, run: Run): void => {
    overHttp(`${title}, over HTTP`, run);
    test.serial(`${title}, over gRPC`, t => {
      client ??= connect({ config: join(getCluster().folder, 'client.json') });
      return run(t, new BullFixture(t, client));
    });
  };
  return { both, overHttp, request, getCluster };
}

export const namesOf = (jobs: readonly Job[]): string[] => jobs.map(({ name }) => name);
