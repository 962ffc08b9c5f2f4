import assert from 'node:assert/strict';
import { HttpBackend } from '../../../src/sdk/jobs/backend/http-backend.ts';
import {
  FlowProducer,
  type JobState,
  Queue,
  type QueueBody,
  type QueuedJob,
} from '../../../src/sdk/jobs/index.ts';
import { until } from '../../fixtures/until.ts';
import {
  assertEndpointError,
  catchError,
  local,
  type Row,
  type RowContext,
  read,
  type Step,
  type Table,
  write,
} from './row.ts';

/** The queue under test, a direct view of it, and its only job. */
type Fixture = RowContext & { readonly queue: Queue; readonly view: Queue; readonly id: string };
type Call = (queue: Queue, id: string) => Promise<unknown>;
type Check = (view: Queue, id: string) => Promise<boolean>;
type Start = 'ready' | 'scheduled' | 'blocked' | 'claimed' | 'done' | 'dead';

/** A bulk action that gets no response takes this long to fail. */
const bulkTimeoutMs = 8000;

/** Claims the queue's job, as a worker would. Returns a function that reports its outcome. */
async function claimJob({
  gatewayUrl,
  name,
}: RowContext): Promise<(state: 'done' | 'dead') => Promise<unknown>> {
  const backend = new HttpBackend([gatewayUrl]);
  const request = { worker: 'w', queues: [name], max: 1, leaseMs: 600_000 };
  const [job] = await backend.claim(request, {
    waitMs: 2000,
    signal: new AbortController().signal,
  });
  assert.ok(job);
  const { id, token } = job;
  await backend.admin.appendLog(id, token, ['started']);
  return state =>
    backend.settle([
      state === 'done'
        ? { action: 'complete', id, token, result: 7 }
        : { action: 'fail', id, token, error: 'failed', retry: false },
    ]);
}

async function createFixture(
  context: RowContext,
  state: Start,
  timeoutMs = context.timeoutMs,
): Promise<Fixture> {
  const { client, direct, name } = context;
  const queue = new Queue(client, name, { requestTimeoutMs: timeoutMs });
  const view = new Queue(direct, name);
  const after =
    state === 'blocked' ? [(await new Queue(direct, `${name}-parent`).add('a', 1)).id] : [];
  const delay = state === 'scheduled' ? { delayMs: 600_000 } : {};
  const { id } = await view.add('a', 1, { id: name, ...delay, ...(after.length > 0 && { after }) });
  if (state === 'claimed') await claimJob(context);
  if (state === 'done' || state === 'dead') await (await claimJob(context))(state);
  return { ...context, queue, view, id };
}

const reads =
  (state: Start, call: Call, expected: unknown): Row =>
  async context => {
    const { queue, id } = await createFixture(context, state);
    return read(() => call(queue, id), expected);
  };

const writes =
  (state: Start, call: Call, isAppliedOnce: Check): Row =>
  async context => {
    const { queue, view, id } = await createFixture(context, state);
    return write(
      () => call(queue, id),
      () => isAppliedOnce(view, id),
    );
  };

const requeuesAll =
  (state: Start, call: Call): Row =>
  async context => {
    const { queue, view, id } = await createFixture(
      context,
      state,
      Math.min(context.timeoutMs, bulkTimeoutMs),
    );
    return {
      type: 'bulk',
      call: () => call(queue, id),
      isAppliedOnce: () => is('ready')(view, id),
    };
  };

/** Runs `prepare` on the direct view before the row. */
const after =
  (prepare: (view: Queue) => Promise<unknown>, row: Row): Row =>
  async context => {
    await prepare(new Queue(context.direct, context.name));
    return row(context);
  };

const is =
  (state: JobState | undefined): Check =>
  async (view, id) =>
    (await view.get(id))?.state === state;
const hasJobs =
  (count: number): Check =>
  async view =>
    Object.values(await view.counts()).reduce((sum, one) => sum + one) === count;
const hasSchedules =
  (count: number): Check =>
  async view =>
    (await view.listSchedules()).length === count;
const configures = (call: Call, isApplied: (queue: QueueBody) => boolean): Row =>
  writes('ready', call, async view => isApplied(await view.describe()));
const counts = (state: Start, call: Call): Row => reads(state, call, 1);
const lists = (
  state: Start,
  call: (queue: Queue, id: string) => Promise<readonly unknown[]>,
): Row => reads(state, async (queue, id) => (await call(queue, id)).length, 1);
/** A second application would find nothing to do, and return a falsy value. */
const succeeds =
  (call: Call): Call =>
  async (queue, id) =>
    assert.ok(await call(queue, id));

const everyMs = 86_400_000;
const withSchedule = (row: Row): Row =>
  after(view => view.schedule(view.name, { everyMs, type: 's', data: 1 }), row);
const limits = { paused: true, concurrency: 2, rate: { count: 3, perMs: 1000 } };
const withLimits = (row: Row): Row => after(view => view.configure(limits), row);

/** A wait for a job's result whose long poll is in progress when the endpoint fails. */
const waitsForJob =
  (call: (queue: Queue, id: string) => Promise<unknown>): Row =>
  async (context): Promise<Step> => {
    const { queue, id } = await createFixture(context, 'ready');
    const finish = await claimJob(context);
    const result = call(queue, id);
    result.catch(() => undefined);
    await until('the long poll', () => context.endpoint.isServing(/wait=[1-9]/));
    return {
      type: 'background',
      continues: async () => assert.equal(await finish('done').then(() => result), 7),
      fails: async () => assert.equal(assertEndpointError(await catchError(result)), 'rejected'),
    };
  };

export const queueRows: Table<Queue> = {
  add: writes(
    'ready',
    async queue => assert.match((await queue.add('b', 2)).id, /^j-/),
    hasJobs(2),
  ),
  addBulk: writes(
    'ready',
    queue => queue.addBulk([1, 2].map(data => ({ type: 'b', data }))),
    hasJobs(3),
  ),
  get: reads('ready', async (queue, id) => (await queue.get(id))?.payload, 1),
  finished: {
    starting: reads('done', async (queue, id) => (await queue.finished(id)).result, 7),
    withLimit: reads(
      'done',
      async (queue, id) => (await queue.finished(id, { waitMs: 3000 })).result,
      7,
    ),
    waiting: waitsForJob(async (queue, id) => (await queue.finished(id)).result),
  },
  dependencies: lists('blocked', (queue, id) => queue.dependencies(id)),
  logs: reads('claimed', async (queue, id) => (await queue.logs(id))?.lines[0]?.text, 'started'),
  list: lists('ready', async queue => (await queue.list()).jobs),
  jobs: reads('ready', async queue => (await queue.jobs().next()).value?.type, 'a'),
  describe: counts('ready', async queue => (await queue.describe()).jobs.ready),
  counts: counts('ready', async queue => (await queue.counts()).ready),
  waitUntilReady: reads('ready', queue => queue.waitUntilReady(), undefined),

  send: writes(
    'ready',
    (queue, id) => queue.send(id, 'a', 1),
    async (view, id) => (await view.get(id))?.unread_messages === 1,
  ),
  cancel: writes('ready', (queue, id) => queue.cancel(id), is('cancelled')),
  retry: writes('dead', (queue, id) => queue.retry(id), is('ready')),
  promote: writes('scheduled', (queue, id) => queue.promote(id), is('ready')),
  remove: writes(
    'ready',
    succeeds((queue, id) => queue.remove(id)),
    is(undefined),
  ),
  clean: writes(
    'done',
    succeeds(async queue => (await queue.clean({ state: 'done' })).length),
    is(undefined),
  ),
  retryAll: requeuesAll('dead', queue => queue.retryAll({ state: 'dead' })),
  promoteAll: requeuesAll('scheduled', queue => queue.promoteAll({ state: 'scheduled' })),
  removeDeduplicationKey: after(
    view => view.add('b', 2, { deduplication: { id: 'd' } }),
    writes(
      'ready',
      succeeds(queue => queue.removeDeduplicationKey('d')),
      async view => !(await view.removeDeduplicationKey('d')),
    ),
  ),

  schedule: writes(
    'ready',
    queue => queue.schedule(queue.name, { everyMs, type: 's', data: 1 }),
    hasSchedules(1),
  ),
  getSchedule: withSchedule(
    reads('ready', async queue => (await queue.getSchedule(queue.name))?.type, 's'),
  ),
  listSchedules: withSchedule(lists('ready', queue => queue.listSchedules())),
  removeSchedule: withSchedule(
    writes(
      'ready',
      succeeds(queue => queue.removeSchedule(queue.name)),
      hasSchedules(0),
    ),
  ),

  configure: configures(
    queue => queue.configure({ concurrency: 5 }),
    ({ concurrency }) => concurrency === 5,
  ),
  pause: configures(
    queue => queue.pause(),
    ({ paused }) => paused,
  ),
  resume: withLimits(
    configures(
      queue => queue.resume(),
      ({ paused }) => !paused,
    ),
  ),
  isPaused: withLimits(reads('ready', queue => queue.isPaused(), true)),
  close: local,
};

export const jobRows: Table<QueuedJob> = {
  // The ID is taken, so `add` returns the fixture's job.
  waitUntilFinished: waitsForJob(async (queue, id) =>
    (await queue.add('a', 1, { id })).waitUntilFinished(),
  ),
};

type Flow = Parameters<FlowProducer['add']>[0];
const addsFlow =
  (call: (flows: FlowProducer, flow: Flow) => Promise<unknown>): Row =>
  ({ client, direct, name: queue, timeoutMs }) => {
    const flows = new FlowProducer(client, { requestTimeoutMs: timeoutMs });
    const flow = { queue, type: 'parent', children: [{ queue, type: 'child' }] };
    return write(
      () => call(flows, flow),
      () => hasJobs(2)(new Queue(direct, queue), ''),
    );
  };

export const flowRows: Table<FlowProducer> = {
  add: addsFlow((flows, flow) => flows.add(flow)),
  addBulk: addsFlow((flows, flow) => flows.addBulk([flow])),
  close: local,
};
