import test from 'ava';
import { FlowProducer, Queue, QueueEvents, Worker } from '../../../src/sdk/jobs/index.ts';
import { toQueuedJob } from '../../../src/sdk/jobs/queue/queued-job.ts';
import { withMockGateway } from './mock-gateway.ts';
import { StepWorld } from './step-world.ts';

const refusal = { message: /gossip-raft\/bullmq.*higher priorities first/ };
const handler = (): number => 1;
const call = async (target: object, method: string, ...args: unknown[]): Promise<unknown> =>
  await Reflect.apply(Reflect.get(target, method), target, args);

test("each class refuses the arguments of BullMQ's constructor and names the backend", t => {
  const options = { connection: { port: 6379 } };
  for (const [created, ...args] of [
    [Queue, 'mail'],
    [Queue, 'mail', options],
    [QueueEvents, 'mail', options],
    [Worker, 'mail', handler, options],
    [FlowProducer],
    [FlowProducer, options],
  ] as const)
    t.throws(() => Reflect.construct(created, args), refusal, created.name);
});

test("BullMQ's options, methods and events are refused with the name of the backend", t =>
  withMockGateway(
    (_, response) => response.writeHead(503).end(),
    async url => {
      const queue = new Queue(url, 'q');
      const worker = new Worker(url, 'q', handler, { autorun: false });
      const events = new QueueEvents(url, 'q');
      const added = toQueuedJob({} as never, { id: 'a', state: 'ready' } as never);
      for (const run of [
        ...[
          { jobId: 'a' },
          { attempts: 2, priority: 1 },
          { delay: 5 },
          { backoff: { type: 'fixed', delay: 5 } },
          { deduplication: { id: 'a', ttl: 5 } },
          { removeOnComplete: true },
        ].map(options => () => call(queue, 'add', 'a', 1, options)),
        ...['getJob', 'getJobCounts', 'getFailed', 'drain', 'upsertJobScheduler', 'on'].map(
          method => () => call(queue, method),
        ),
        () => call(queue, 'addBulk', [{ name: 'a', data: 1, opts: { priority: 1 } }]),
        () => call(queue, 'clean', 0, 100, 'failed'),
        () => call(new FlowProducer(url), 'add', { name: 'a', queueName: 'q' }),
        () => Reflect.construct(Queue, [url, 'q', { defaultJobOptions: { attempts: 2 } }]),
        () => Reflect.construct(Worker, [url, 'q', handler, { lockDuration: 1 }]),
        () => Reflect.construct(Worker, [url, 'q', (_a: 1, _b: 1, signal: 1) => signal]),
        () => call(worker, 'pause', true),
        () => call(worker, 'close', true),
        () => call(worker, 'on', 'stalled', handler),
        () => call(events, 'on', 'completed', handler),
        () => call(added, 'getState'),
        () => call(added, 'waitUntilFinished', events),
        () => Reflect.get(added, 'name'),
      ])
        await t.throwsAsync(async () => await run(), refusal, String(run));
      events.close();
      await worker.close();
    },
  ));

test("a handler's job refuses BullMQ's fields and methods, and serializes without them", async t => {
  const world = new StepWorld();
  await world.run(async job => {
    for (const field of ['name', 'attemptsMade', 'opts'])
      t.throws(() => Reflect.get(job, field), refusal);
    await t.throwsAsync(call(job, 'updateProgress', 1), refusal);
    return job;
  });
  t.like(world.end, { action: 'complete', result: { id: 'a', name: undefined } });
});
