import { join } from 'node:path';
import type { ExecutionContext, TestFn } from 'ava';
import { type Client, createClient } from '../../../src/sdk/client.ts';
import {
  type Cluster,
  connect,
  FlowProducer,
  type Processor,
  Queue,
  QueueEvents,
  type QueueOptions,
  Worker,
  type WorkerOptions,
} from '../../../src/sdk/jobs/index.ts';
import { sharedCluster } from '../../fixtures/shared-cluster.ts';

let queueCount = 0;
/** Closing an HTTP worker waits for its long poll, so only the end of the file waits for them. */
const closingWorkers: Promise<void>[] = [];

/** A new queue, and factories for objects that are closed at test teardown. */
export class QueueFixture {
  readonly cluster: Cluster;
  readonly queue: Queue;
  readonly #t: ExecutionContext;

  constructor(t: ExecutionContext, cluster: Cluster) {
    this.#t = t;
    this.cluster = cluster;
    this.queue = this.createQueue();
  }

  createQueue(options?: QueueOptions): Queue {
    queueCount += 1;
    return this.#closeLater(new Queue(this.cluster, `queue-${queueCount}`, options));
  }

  work(
    handler: Processor<unknown, unknown>,
    options?: WorkerOptions,
    { name } = this.queue,
  ): Worker {
    const worker = new Worker(this.cluster, name, handler, options);
    this.#t.teardown(() => {
      closingWorkers.push(worker.close({ graceMs: 0 }));
    });
    return worker;
  }

  async listen(onError?: (error: Error) => void): Promise<QueueEvents> {
    const events = this.#closeLater(new QueueEvents(this.cluster, this.queue.name));
    if (onError !== undefined) events.on('error', onError);
    await events.waitUntilReady();
    return events;
  }

  createFlows(): FlowProducer {
    return this.#closeLater(new FlowProducer(this.cluster));
  }

  #closeLater<Closable extends { close(): void }>(closable: Closable): Closable {
    this.#t.teardown(() => closable.close());
    return closable;
  }
}

export type QueueTest = (t: ExecutionContext, fixture: QueueFixture) => Promise<void>;

/** Starts one cluster for the file. Returns a function that runs a test over both backends. */
export function testBothBackends(test: TestFn): (title: string, run: QueueTest) => void {
  let client: Client | undefined;
  test.serial.after.always(async () => {
    await Promise.all(closingWorkers);
    await client?.close();
  });
  const { getCluster } = sharedCluster(test);
  return (title, run) => {
    test.serial(`${title}, over gRPC and HTTP`, async t => {
      const { folder, url } = getCluster();
      client ??= createClient({ cluster: connect({ config: join(folder, 'client.json') }) });
      const named = (backend: string) => (cause: unknown) => {
        t.log(`over ${backend}`);
        throw cause;
      };
      await Promise.all([
        run(t, new QueueFixture(t, client)).catch(named('gRPC')),
        run(t, new QueueFixture(t, url)).catch(named('HTTP')),
      ]);
    });
  };
}

/** A promise that the test resolves, to hold a handler. */
export function createGate(): { readonly opened: Promise<void>; readonly open: () => void } {
  let open = (): void => undefined;
  const opened = new Promise<void>(resolve => {
    open = resolve;
  });
  return { opened, open };
}
