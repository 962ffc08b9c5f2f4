import test from 'ava';
import { RequestProblem } from '../../../src/api/core/problem.ts';
import { ClusterError, type ClusterErrorCode } from '../../../src/common/errors/cluster-error.ts';
import { Backend } from '../../../src/sdk/bullmq/backend.ts';
import { Channel } from '../../../src/sdk/bullmq/channel.ts';
import type { BullTransport } from '../../../src/sdk/bullmq/transport.ts';
import { Session } from '../../../src/sdk/session/session.ts';
import { until } from '../../fixtures/until.ts';
import { createGate } from '../jobs/queue-fixture.ts';

type Call = {
  readonly op?: string;
  readonly query?: string;
  readonly id?: string;
  readonly ids?: string[];
  readonly pages?: object[];
  readonly key?: string;
};

const outcome = { code: 0, jobs: [{ code: 0 }], lost: [], state: 'waiting', fetched: undefined };

/** Backends on a transport that records its calls. `answer` may delay or refuse each of them. */
function createBackends(answer: (call: Call) => unknown) {
  const calls: Call[] = [];
  const send: BullTransport['write'] = (texts, { idempotencyKey: key }) =>
    Promise.all(
      texts.map(async text => {
        const call = { ...JSON.parse(text), key };
        calls.push(call);
        await answer(call);
        const page = { items: call.ids?.map(() => ({})) ?? [], total: 0 };
        return { ...outcome, ...page, pages: call.pages?.map(() => page) };
      }),
    );
  const transport = {
    endpointCount: 1,
    concurrencyMax: 10,
    retriesItself: false,
    write: send,
    read: send,
  };
  const session = new Session(transport as BullTransport, { timeoutMs: 200, onRetry: undefined });
  const channel = new Channel(session);
  const options = { connection: {}, lockDuration: 80 };
  const sent = (op: string): Call[] => calls.filter(call => (call.op ?? call.query) === op);
  return {
    worker: new Backend(channel, 'q', options, 'worker'),
    queue: new Backend(channel, 'q', options, 'other'),
    sent,
  };
}

const fail = (code: ClusterErrorCode): Promise<never> =>
  Promise.reject(new ClusterError(code, code));

for (const code of ['serverUnreachable', 'outcomeUnknown'] as const) {
  test(`a worker's call outlasts ${code}, while a producer's call ends at its time limit`, async t => {
    let isDown = true;
    const { worker, queue, sent } = createBackends(() => isDown && fail(code));
    const progress = worker.updateProgress('1', 50);
    for (let round = 0; round < 2; round += 1)
      await t.throwsAsync(queue.pause(true), { name: 'ConnectionClosedError' });
    isDown = false;
    await t.notThrowsAsync(progress);
    const keys = new Set(sent('bullmq.update').map(({ key }) => key));
    if (code === 'outcomeUnknown') t.is(keys.size, 1, 'a write that may have run keeps its key');
  });
}

for (const code of ['quotaExceeded', 'diskFull'] as const) {
  test(`at ${code}, a result waits for room without a next claim, and its lock is renewed`, async t => {
    let isFull = true;
    const { worker, sent } = createBackends(
      ({ op }) => isFull && op === 'bullmq.move' && fail(code),
    );
    const completion = worker.moveToCompleted({ id: '1' }, 'result', false, 'token', true);
    await until('two renewals', () => sent('bullmq.extend').length >= 2);
    isFull = false;
    await completion;
    t.like(sent('bullmq.extend')[0], { locks: [{ id: '1', token: 'token' }] });
    t.false('next' in (sent('bullmq.move').at(-1) ?? {}));
  });
}

test('a listing is read in pages, after earlier writes, and no later call waits for it', async t => {
  const [writes, pages] = [createGate(), createGate()];
  const { worker, queue, sent } = createBackends(({ op, query }) =>
    query === 'bullmq.jobs' ? pages.opened : op === 'bullmq.configure' && writes.opened,
  );
  const pause = queue.pause(true);
  const listing = Promise.all(Array.from({ length: 2000 }, (_, id) => queue.getJobData(`${id}`)));
  await worker.extendLock('1', 'token', 1000);
  t.is(sent('bullmq.jobs').length, 0);
  writes.open();
  await pause;
  await worker.moveToCompleted({ id: '1' }, 'result', false, 'token', false);
  t.is(await worker.getState('1'), 'waiting');
  pages.open();
  t.is((await listing).length, 2000);
  t.true(sent('bullmq.jobs').length <= 5);
});

for (const isInvalid of [false, true]) {
  test(`several lists are read ${isInvalid ? 'singly if one is invalid' : 'in one query'}`, async t => {
    const { queue, sent } = createBackends(({ pages }) => {
      if (isInvalid && pages) throw new RequestProblem('wrongShape', 'invalid page', 'Correct it.');
    });
    t.deepEqual(await queue.getRanges(['waiting', 'active'], 0, -1), [[], []]);
    t.deepEqual(await queue.getDependencyCounts('1', ['processed', 'unprocessed']), [0, 0]);
    const counts = ['ranges', 'childPages', 'range', 'children'].map(
      name => sent(`bullmq.${name}`).length,
    );
    t.deepEqual(counts, isInvalid ? [1, 1, 2, 2] : [1, 1, 0, 0]);
  });
}

test('a worker waits after a refused fetch, until it is closed', async t => {
  const { worker, sent } = createBackends(
    ({ op }) => op === 'bullmq.fetch' && fail('permissionDenied'),
  );
  let isRejected = false;
  const fetch = t
    .throwsAsync(worker.moveToActive('token'), { code: 'permissionDenied' })
    .then(() => {
      isRejected = true;
    });
  await until('the fetch', () => sent('bullmq.fetch').length > 0);
  await worker.getState('1');
  t.false(isRejected);
  await worker.disconnectBlocking();
  await fetch;
});

test('outcomes of different jobs overtake each other, and all other calls keep their order', async t => {
  const [slow, progress] = [createGate(), createGate()];
  const { worker, queue, sent } = createBackends(
    ({ op, id }) => (op === 'bullmq.update' && progress.opened) || (id === 'slow' && slow.opened),
  );
  const complete = (id: string) => worker.moveToCompleted({ id }, 'result', false, 'token', false);
  const listMoves = () => sent('bullmq.move').map(({ id }) => id);
  const afterTurns = () =>
    worker.extendLock('other', 'token', 1000).then(() => worker.extendLock('other', 'token', 1000));
  const calls: Promise<unknown>[] = [complete('slow')];
  await until('the slow move', () => listMoves().length === 1);
  await complete('quick');
  calls.push(complete('slow'), queue.getState('quick'));
  await afterTurns();
  t.deepEqual([listMoves(), sent('bullmq.state')], [['slow', 'quick'], []]);
  slow.open();
  await Promise.all(calls);

  calls.push(worker.updateProgress('last', 50));
  await until('the progress', () => sent('bullmq.update').length === 1);
  calls.push(complete('last'));
  await afterTurns();
  t.false(listMoves().includes('last'));
  progress.open();
  await Promise.all(calls);
});

test("a busy queue's outcomes form one batch, for which another queue does not wait", async t => {
  const gate = createGate();
  const { worker, sent } = createBackends(({ id }) => id?.startsWith('busy') && gate.opened);
  const complete = (backend: Backend, id: string) =>
    backend.moveToCompleted({ id }, 'result', false, 'token', false);
  const calls = [1, 2, 3, 4].map(number => complete(worker, `busy-${number}`));
  await until('the batch', () => sent('bullmq.move').length === 4);
  await complete(worker.forQueue('other'), 'other');
  calls.push(complete(worker, 'next'));
  for (const _ of [1, 2]) await worker.extendLock('other', 'token', 1000);
  t.is(sent('bullmq.move').length, 5);
  gate.open();
  await Promise.all(calls);
});
