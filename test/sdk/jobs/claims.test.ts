import type { RequestListener } from 'node:http';
import { json } from 'node:stream/consumers';
import test from 'ava';
import { Worker, type WorkerOptions } from '../../../src/sdk/jobs/index.ts';
import { until } from '../../fixtures/until.ts';
import { withMockGateway } from './mock-gateway.ts';
import { prefetchCases } from './prefetch-cases.ts';

for (const { title, run } of prefetchCases) test(title, t => t.notThrowsAsync(async () => run()));

type Claim = { readonly max: number };
type Body = Partial<Claim> & { readonly jobs?: readonly object[]; readonly claim?: Claim };

/** Runs a worker on a backlog of four full claims, and describes its requests. */
async function recordRequests(options: WorkerOptions): Promise<string[]> {
  const requests: string[] = [];
  let [token, claimCount, settledCount] = [0, 0, 0];
  const createJob = () => {
    token += 1;
    const rules = { max_attempts: 3, lease_ms: 600_000, timeout_ms: null };
    return { id: `j-${token}`, token, attempt: 1, ...rules };
  };
  const grant = (max: number) => {
    claimCount += 1;
    return Array.from({ length: claimCount <= 4 ? max : 0 }, createJob);
  };
  const claimAlone = async (max: number) => {
    await until('the results', () => settledCount === token);
    if (claimCount < 5) requests.push(`claim ${max}`);
    return { jobs: grant(max) };
  };
  const gateway: RequestListener = async (request, response) => {
    const { max = 0, jobs = [], claim } = (await json(request).catch(() => ({}))) as Body;
    const send = (body: object) => response.end(JSON.stringify(body));
    if (request.url === '/v1/jobs/claim') return send(await claimAlone(max));
    if (request.url === '/v1/jobs/settle') {
      settledCount += jobs.length;
      requests.push(`settle ${jobs.length}${claim ? ` and claim ${claim.max}` : ''}`);
    }
    const results = jobs.map(() => ({ accepted: true, standing: 'held' }));
    return send({ jobs: results, claimed: claim && grant(claim.max) });
  };
  await withMockGateway(gateway, async url => {
    const worker = new Worker(url, 'q', () => undefined, options);
    await until('five claims', () => claimCount >= 5);
    await worker.close();
  });
  return requests;
}

for (const concurrency of [1, 20]) {
  test(`a worker with concurrency ${concurrency} sends its results and next claim as one HTTP request`, async t => {
    t.deepEqual(await recordRequests({ concurrency }), [
      `claim ${concurrency}`,
      ...Array<string>(4).fill(`settle ${concurrency} and claim ${concurrency}`),
    ]);
  });
}

test('the Worker constructor rejects a prefetch that is not an integer from 0 to 1000', t => {
  for (const prefetch of [-1, 0.5, 1001, '5' as never]) {
    t.throws(() => new Worker('http://127.0.0.1:1', 'q', () => 1, { prefetch }), {
      message: /"prefetch" of the worker/,
    });
  }
});
