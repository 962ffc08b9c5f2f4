import assert from 'node:assert/strict';
import type { EventEmitter } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import {
  type JobBody,
  type ProcessorContext,
  Queue,
  QueueEvents,
  Worker,
  type WorkerOptions,
} from '../../../src/sdk/jobs/index.ts';
import { until } from '../../fixtures/until.ts';
import { aborted } from '../client/streams.ts';
import { createGate } from '../jobs/queue-fixture.ts';
import {
  assertEndpointError,
  type CallStep,
  local,
  type Row,
  type RowContext,
  read,
  type Table,
  write,
} from './row.ts';

/** A half-open claim is given up after 5 s. The rest is for a slow machine. */
const newJobMaxMs = 20_000;

function startWorker(
  { client, name, scope }: RowContext,
  handler: ConstructorParameters<typeof Worker>[2],
  options: WorkerOptions = {},
) {
  const worker = new Worker(client, name, handler, options);
  scope.teardown(() => worker.close({ graceMs: 0 }));
  const firstError = new Promise<unknown>(resolve => worker.on('error', resolve));
  return { worker, firstError };
}

/** Starts a worker whose handler holds a job until `finish` is called or the job is aborted. */
async function holdJob(context: RowContext, leaseMs = 600_000) {
  const view = new Queue(context.direct, context.name);
  const { id } = await view.add('a', 1, { leaseMs });
  const { opened, open: finish } = createGate();
  let running: { readonly tools: ProcessorContext } | undefined;
  const started = startWorker(context, async (_, tools) => {
    running = { tools };
    await Promise.race([opened, aborted(tools.signal)]);
    return 7;
  });
  await started.worker.waitUntilReady();
  const readJob = async (): Promise<JobBody> => (await view.get(id)) ?? assert.fail('no job');
  return { ...started, ...(await until('the handler', () => running)), view, id, finish, readJob };
}

type Held = Awaited<ReturnType<typeof holdJob>>;

/** The worker reports the error of a handler's call, and the call waits for the endpoint. */
const inHandler =
  (toStep: (held: Held) => CallStep): Row =>
  async context => {
    const held = await holdJob(context);
    const step = toStep(held);
    const continues = async () => {
      const result = await step.call();
      if (step.type === 'read') assert.deepEqual(result, step.expected);
      else assert.ok(await step.isAppliedOnce(), 'the write was not applied exactly once');
    };
    const recover = async () => {
      const { endpoint } = context;
      await until('the call to meet the fault', () => endpoint.faultCount > 0);
      assertEndpointError(await held.firstError);
      endpoint.recover();
    };
    const fails = async () => void (await Promise.all([continues(), recover()]));
    return { type: 'background', continues, fails };
  };

const reportsProgress = (call: (held: Held) => Promise<unknown>): Row =>
  inHandler(held =>
    write(
      () => call(held),
      async () => (await held.readJob()).progress === 50,
    ),
  );
const logsLine = (call: (held: Held) => Promise<unknown>): Row =>
  inHandler(held =>
    write(
      () => call(held),
      async () => (await held.view.logs(held.id))?.lines.length === 1,
    ),
  );

async function hasOneStep({ readJob }: Held): Promise<boolean> {
  const { steps = [] } = await readJob();
  return steps.length === 1 && (steps[0]?.attempt ?? 0) <= 1;
}

const runsStep = (call: (tools: ProcessorContext) => Promise<unknown>): Row =>
  inHandler(held =>
    write(
      () => call(held.tools),
      () => hasOneStep(held),
    ),
  );

async function assertDoneAtFirstAttempt(view: Queue, id: string): Promise<void> {
  const { state, attempt, result } = await view.finished(id, { waitMs: newJobMaxMs });
  assert.deepEqual({ state, attempt, result }, { state: 'done', attempt: 1, result: 7 });
}

/** A worker must get a job that is added after the fault. `start` runs right after the fault. */
const claimsJob =
  (options: WorkerOptions, start: (worker: Worker) => unknown = () => undefined): Row =>
  async context => {
    const { endpoint, direct, name, firstRetry } = context;
    const { worker, firstError } = startWorker(context, () => 7, options);
    if (options.autorun !== false) await until('the claim', () => endpoint.isServing(/claim$/));
    return {
      type: 'background',
      async continues() {
        start(worker);
        // A job that the gateway gave to the dead claim would have to wait for its lease.
        await (endpoint.fault === 'half-open'
          ? until('the end of the claim', () => endpoint.hasLostResponse)
          : firstError);
        const view = new Queue(direct, name);
        await assertDoneAtFirstAttempt(view, (await view.add('a', 1)).id);
      },
      async fails() {
        start(worker);
        assertEndpointError(await firstError);
        assertEndpointError(await firstRetry);
      },
    };
  };

/** The worker reports a result after the fault. `awaitResult` waits for that in its own way. */
const reportsResult =
  (awaitResult: (worker: Worker) => Promise<unknown>): Row =>
  async context => {
    const { worker, view, id, finish } = await holdJob(context);
    return {
      type: 'background',
      async continues() {
        const done = awaitResult(worker);
        finish();
        await done;
        await assertDoneAtFirstAttempt(view, id);
      },
      async fails() {
        worker.on('completed', () => assert.fail('the result cannot have been confirmed'));
        const ended = new Promise(resolve =>
          worker.on('ended', (_, { reason }) => resolve(reason)),
        );
        finish();
        await worker.close({ graceMs: 100 });
        assert.equal(await ended, 'closed');
      },
    };
  };

export const workerRows: Table<Worker, EventEmitter> &
  Record<'claim' | 'result' | 'renewal' | 'cancellation', Row> = {
  claim: claimsJob({}),
  run: claimsJob({ autorun: false }, worker => worker.run()),
  resume: claimsJob({ autorun: false }, worker => worker.resume()),
  result: reportsResult(worker => new Promise(resolve => worker.once('completed', resolve))),
  pause: reportsResult(worker => worker.pause()),
  close: reportsResult(worker => worker.close()),
  waitUntilReady(context) {
    const { worker } = startWorker(context, () => 7, { autorun: false });
    return read(() => worker.waitUntilReady(), undefined);
  },
  async renewal(context) {
    const leaseMs = 10_000;
    const { tools, view, id, finish } = await holdJob(context, leaseMs);
    return {
      type: 'background',
      async continues() {
        await wait(leaseMs);
        finish();
        await assertDoneAtFirstAttempt(view, id);
      },
      fails: async () => assert.equal(Object(await aborted(tools.signal)).reason, 'lost'),
    };
  },
  async cancellation(context) {
    const { tools, view, id } = await holdJob(context, 15_000);
    const cancel = async (): Promise<unknown> => {
      await view.cancel(id);
      return Object(await aborted(tools.signal)).reason;
    };
    return {
      type: 'background',
      continues: async () => assert.equal(await cancel(), 'cancelled'),
      fails: async () => assert.equal(await cancel(), 'lost'),
    };
  },
  isPaused: local,
  isRunning: local,
};

export const handlerRows: {
  readonly context: Table<ProcessorContext>;
} = {
  context: {
    progress: reportsProgress(({ tools }) => tools.progress(50)),
    log: logsLine(({ tools }) => tools.log('a')),
    complete: inHandler(({ tools, readJob }) =>
      write(
        () => tools.complete(8),
        async () => (await readJob()).result === 8,
      ),
    ),
    dependencies: inHandler(({ tools }) => read(() => tools.dependencies(), [])),
    step: runsStep(tools => tools.step('a', () => 1)),
    sleep: runsStep(tools => tools.sleep('a', 0)),
    receive: runsStep(tools => tools.receive('a', { timeoutMs: 0 })),
  },
};

/** A listener must get the event of a job that is added after the fault. */
const receivesEvent =
  (isOpenFirst: boolean): Row =>
  async ({ client, direct, name, scope }) => {
    const listen = () => {
      const events = new QueueEvents(client, name);
      scope.teardown(() => events.close());
      return { events, firstError: new Promise(resolve => events.on('error', resolve)) };
    };
    const open = isOpenFirst ? listen() : undefined;
    await open?.events.waitUntilReady();
    return {
      type: 'background',
      async continues() {
        const { events } = open ?? listen();
        const ids: string[] = [];
        events.on('ready', ({ id }) => ids.push(id));
        await events.waitUntilReady();
        const { id } = await new Queue(direct, name).add('a', 1);
        await until('the event', () => ids.length > 0);
        assert.deepEqual(ids, [id]);
      },
      async fails() {
        assertEndpointError(await (open ?? listen()).firstError);
      },
    };
  };

export const eventRows: Table<QueueEvents, EventEmitter> & { readonly open: Row } = {
  waitUntilReady: receivesEvent(false),
  open: receivesEvent(true),
  close: local,
};
