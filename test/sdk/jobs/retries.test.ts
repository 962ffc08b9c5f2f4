import type { ServerResponse } from 'node:http';
import { setTimeout as wait } from 'node:timers/promises';
import test from 'ava';
import { formatEvent } from '../../../src/api/watch-events.ts';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { createGrpcAdmin } from '../../../src/sdk/jobs/backend/grpc-admin.ts';
import { HttpBackend } from '../../../src/sdk/jobs/backend/http-backend.ts';
import { Queue, QueueEvents } from '../../../src/sdk/jobs/index.ts';
import { until } from '../../fixtures/until.ts';
import { failWith, type MockGateway, respond, withMockGateways } from '../client/mock-gateways.ts';
import { range } from '../client/streams.ts';

const added = { id: 'j-1', state: 'ready' };
const addResponse = { ...added, leader: 'n0' };
const adding: MockGateway = (_, response) => respond(response, addResponse);
const claim = { worker: 'w', queues: ['q'], max: 1 };
const { signal } = new AbortController();

test('with requestTimeoutMs 0 a queue makes one attempt, and its next call uses the next endpoint', t =>
  withMockGateways([failWith(503, 'noLeader'), adding], async ({ client, requests }) => {
    const queue = new Queue(client, 'q', { requestTimeoutMs: 0 });
    await t.throwsAsync(queue.add('a', 1), { code: 'noLeader' });
    t.is(requests.length, 1);
    t.like(await queue.add('a', 1), added);
  }));

test('with requestTimeoutMs Infinity a queue fails over, also from an error with a foreign code', t =>
  withMockGateways(
    [failWith(503, 'noLeader'), failWith(404, 'ResourceNotFound'), adding],
    async ({ client }) => {
      const queue = new Queue(client, 'q', { requestTimeoutMs: Number.POSITIVE_INFINITY });
      t.like(await queue.add('a', 1), added);
    },
  ));

test('closing a queue or its client does not cancel a pending add', t =>
  withMockGateways([adding], async ({ client }) => {
    const queue = new Queue(client, 'q');
    const job = queue.add('a', 1);
    queue.close();
    await client.close();
    t.like(await job, added);
  }));

test('renewals, claims and long polls do not wait behind 128 requests of a backend', async t => {
  const held: ServerResponse[] = [];
  let isOpen = false;
  const gateway: MockGateway = ({ url }, response) =>
    url === '/v1/jobs' && !isOpen
      ? held.push(response)
      : respond(response, { ...addResponse, max_attempts: 1, jobs: [] });
  await withMockGateways([gateway], async ({ endpoints }) => {
    const backend = new HttpBackend(endpoints);
    // Single jobs would share one request.
    const adds = range(130).map(() => backend.add([{ payload: 1 }, { payload: 2 }]));
    await until('128 requests', () => held.length >= 128);
    await backend.settle([]);
    await backend.checkHeld([]);
    await backend.claim(claim, { waitMs: 0, signal });
    await backend.get('a', { waitMs: 1000, limitMs: 30_000 });
    t.is(held.length, 128);
    isOpen = true;
    for (const response of held) respond(response, addResponse);
    await Promise.all(adds);
  });
});

test('a claim without a response is sent again on a new connection to the only endpoint', async t => {
  let count = 0;
  const gateway: MockGateway = (_, response) => {
    count += 1;
    if (count > 1) respond(response, { jobs: [added] });
  };
  await withMockGateways([gateway], async ({ endpoints }) => {
    const errors: Error[] = [];
    const options = { waitMs: 0, signal, onRetry: (error: Error) => errors.push(error) };
    t.like(await new HttpBackend(endpoints).claim(claim, options), [added]);
    t.regex(String(errors[0]), /timed out after 3000 ms/);
  });
});

test('a claim whose response keeps arriving outlasts the timeout of its attempt', async t => {
  const trickle = async (response: ServerResponse): Promise<void> => {
    for (const _ of range(35)) {
      response.write(' ');
      await wait(100);
    }
    response.end(JSON.stringify({ jobs: [added] }));
  };
  await withMockGateways([(_, response) => trickle(response)], async ({ endpoints, requests }) => {
    t.like(await new HttpBackend(endpoints).claim(claim, { waitMs: 0, signal }), [added]);
    t.is(requests.length, 1);
  });
});

test('QueueEvents resumes after lagging, and reports a gap and starts over after compaction', async t => {
  const start = formatEvent('start', 7, {});
  const ends = ['lagging', 'forgotten'];
  const gateway: MockGateway = (_, response) => {
    const code = ends.shift();
    if (code === undefined) response.write(start);
    else respond(response, `${start}event:end\ndata:${JSON.stringify({ code, detail: code })}\n\n`);
  };
  const foreign: MockGateway = (_, response) => response.write('event:done\ndata:{}\n\n');
  await withMockGateways([foreign, gateway], async ({ client, requests }) => {
    const codes: unknown[] = [];
    const events = new QueueEvents(client, 'q').on('error', error =>
      codes.push(Object(error).code),
    );
    events.on('done', () => t.fail());
    await until('four connections', () => requests.length >= 4);
    events.close();
    t.deepEqual(
      requests.map(({ headers }) => headers['last-event-id']),
      [undefined, undefined, '7', undefined],
    );
    t.deepEqual(codes, ['notUnderstood', 'forgotten']);
  });
});

test('over gRPC, a bulk action is rejected only if it fails before it has changed a job', async t => {
  for (const [count, code] of [
    [0, 'noLeader'],
    [1000, 'outcomeUnknown'],
  ] as const) {
    const pages = [{ op: 'jobs.steerEarlier', count, next: { line: 1, place: 0 } }];
    const execute = async () =>
      pages.shift() ?? Promise.reject(new ClusterError('noLeader', 'none'));
    const admin = createGrpcAdmin({ execute } as never);
    const request = { action: 'retry', queue: 'q', state: 'dead', olderThanMs: 0 } as const;
    await t.throwsAsync(admin.applyToAll(request), { code });
  }
});
