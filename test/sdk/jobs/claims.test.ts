import type { RequestListener } from 'node:http';
import { json } from 'node:stream/consumers';
import test from 'ava';
import { Worker, type WorkerOptions } from '../../../src/sdk/jobs/index.ts';
import { until } from '../../fixtures/until.ts';
import { withMockGateway } from './mock-gateway.ts';
import { prefetchCases } from './prefetch-cases.ts';

for (const { title, run } of prefetchCases) test(title, t => t.notThrowsAsync(async () => run()));

/** Runs a worker on a backlog. Returns the sizes of its first four claims and of its settles. */
async function recordRequests(options: WorkerOptions) {
  const claims: { max: number; settleFollows: boolean }[] = [];
  const settles: number[] = [];
  let token = 0;
  const createJob = () => {
    token += 1;
    return {
      id: `j-${token}`,
      token,
      attempt: 1,
      max_attempts: 3,
      lease_ms: 600_000,
      timeout_ms: null,
    };
  };
  const gateway: RequestListener = async (request, response) => {
    const { max = 0, jobs = [] } = (await json(request).catch(() => ({}))) as {
      max?: number;
      jobs?: object[];
    };
    const send = (body: object) => response.end(JSON.stringify(body));
    if (request.url === '/v1/jobs/claim') {
      const count = claims.push({ max, settleFollows: 'x-settle-follows' in request.headers });
      // Like the leader, commit the announced results first.
      await until('the results', () => settles.reduce((sum, size) => sum + size, 0) === token);
      return send({ jobs: Array.from({ length: count <= 4 ? max : 0 }, createJob) });
    }
    if (request.url === '/v1/jobs/settle') settles.push(jobs.length);
    return send({ jobs: jobs.map(() => ({ accepted: true, standing: 'held' })) });
  };
  await withMockGateway(gateway, async url => {
    const worker = new Worker(url, 'q', () => undefined, options);
    await until('five claims', () => claims.length >= 5);
    await worker.close();
  });
  return { claims: claims.slice(0, 4), settles };
}

test('a worker sends one claim and one settle request for all slots, and announces the settle', async t => {
  t.deepEqual(await recordRequests({ concurrency: 20 }), {
    claims: [false, true, true, true].map(settleFollows => ({ max: 20, settleFollows })),
    settles: [20, 20, 20, 20],
  });
});

test('the Worker constructor rejects a prefetch that is not an integer from 0 to 1000', t => {
  for (const prefetch of [-1, 0.5, 1001, '5' as never]) {
    t.throws(() => new Worker('http://127.0.0.1:1', 'q', () => 1, { prefetch }), {
      message: /"prefetch" of the worker/,
    });
  }
});
