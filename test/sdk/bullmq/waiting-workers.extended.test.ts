import { once } from 'node:events';
import { createServer, request as forward } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import type { Job, Worker } from 'bullmq';
import { until } from '../../fixtures/until.ts';
import { createGate } from '../jobs/queue-fixture.ts';
import { BullFixture, useCluster } from './fixture.ts';

const { both, overHttp, getCluster } = useCluster(test);

/** Longer than any test, so that a timeout never ends a wait. */
const idle = { drainDelay: 10, skipStalledCheck: true };

async function readIndex(): Promise<number> {
  const { headers } = await getCluster().send('GET', '/v1/kv?prefix=none');
  return Number(headers.get('x-raft-index'));
}

/** Resolves once the log stands still, by which time the workers' fetches wait. */
const untilQuiet = (): Promise<number> =>
  until('a quiet log', async () => {
    const index = await readIndex();
    await wait(100);
    return index === (await readIndex()) && index;
  });

async function startIdle(
  fixture: BullFixture,
  run = async (_: Job): Promise<unknown> => null,
): Promise<Worker> {
  const worker = fixture.work(run, idle);
  await once(worker, 'drained');
  await untilQuiet();
  return worker;
}

both('a job costs two log entries, however many workers wait', async (t, fixture) => {
  for (let count = 0; count < 3; count += 1) await startIdle(fixture);
  const counts: number[] = [];
  for (let round = 0; round < 7; round += 1) {
    const before = await untilQuiet();
    const added = await fixture.queue.add('any', round);
    await until('the job to finish', () => added.isCompleted());
    counts.push((await untilQuiet()) - before);
  }
  // The cluster's own timers add an entry now and then.
  t.is(counts.toSorted((a, b) => a - b)[3], 2, `entries per job: ${counts}`);
});

both('a waiting worker gets delayed jobs in time, and jobs of our own API', async (t, fixture) => {
  const names: string[] = [];
  await startIdle(fixture, async ({ name }) => names.push(name));
  await fixture.queue.add('late', {}, { delay: 3_600_000 });
  const delayed = await fixture.queue.add('delayed', {}, { delay: 300 });
  await fixture.queue.add('later', {}, { delay: 7_200_000 });
  const { timestamp, processedOn = 0 } = await fixture.untilState(delayed, 'completed');
  t.true(processedOn >= timestamp + 300 && processedOn < timestamp + 1000 * idle.drainDelay - 1000);
  await getCluster().put({ queue: fixture.queue.name, type: 'native', payload: 1 }, {}, '/v1/jobs');
  await until('the second job', () => names.length === 2);
  t.deepEqual(names, ['delayed', 'native']);
});

both('jobs wake more workers than watch the queue', async (t, fixture) => {
  const count = 12;
  const gate = createGate();
  t.teardown(gate.open);
  const startTimesMs: number[] = [];
  const run = async () => {
    startTimesMs.push(performance.now());
    await gate.opened;
  };
  const startedAtMs = performance.now();
  await Promise.all(Array.from({ length: count }, () => once(fixture.work(run, idle), 'drained')));
  await untilQuiet();

  // No fetch is released by an add of our own API.
  const jobs = Array.from({ length: count }, () => ({
    queue: fixture.queue.name,
    type: 'native',
    payload: 1,
  }));
  await Promise.all(jobs.map(job => getCluster().put(job, {}, '/v1/jobs')));

  await until('all jobs to start', () => startTimesMs.length === count);
  t.true(Math.max(...startTimesMs) - startedAtMs < 1000 * idle.drainDelay, 'a wait timed out');
});

both('a paused or closed worker claims no further job', async (t, fixture) => {
  const [paused, closed] = [await startIdle(fixture), await startIdle(fixture)];
  await Promise.all([paused.pause(), closed.close()]);
  const job = await fixture.queue.add('any', {});
  await untilQuiet();
  t.is(await job.getState(), 'waiting');
  await paused.resume();
  t.is((await fixture.untilState(job, 'completed')).attemptsStarted, 1);
});

type Tampering = 'dropHeader' | 'resetClaim' | 'holdClaim';

/** A proxy for the gateway that tampers with waiting fetches. */
async function startProxy(t: ExecutionContext, tampering: Tampering) {
  const proxy = { url: '', waitCount: 0, claimCount: 0 };
  const server = createServer((request, response) => {
    const { 'x-fetch-wait': header, ...others } = request.headers;
    const isWaiting = header !== undefined && !String(header).endsWith(',0');
    if (isWaiting) proxy.waitCount += 1;
    const headers = tampering === 'dropHeader' ? others : request.headers;
    const upstream = forward(
      `${getCluster().url}${request.url}`,
      { method: request.method, headers },
      reply => {
        if (!isWaiting || tampering === 'dropHeader')
          return reply.pipe(response.writeHead(reply.statusCode ?? 0, reply.headers));
        proxy.claimCount += 1;
        return tampering === 'resetClaim' && response.destroy();
      },
    );
    response.on('close', () => upstream.destroy());
    request.pipe(upstream.on('error', () => response.destroy()));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.teardown(() => server.close().closeAllConnections());
  proxy.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { proxy, fixture: new BullFixture(t, proxy.url) };
}

overHttp('a job whose claim loses its response still runs, without a stall', async t => {
  const { proxy, fixture } = await startProxy(t, 'resetClaim');
  await startIdle(fixture);
  const job = await fixture.untilState(await fixture.queue.add('any', {}), 'completed');
  t.deepEqual([proxy.claimCount, job.attemptsStarted], [1, 1]);
});

overHttp('a worker that closes while its claim is in transit runs that job', async t => {
  const { proxy, fixture } = await startProxy(t, 'holdClaim');
  const worker = await startIdle(fixture);
  const job = await fixture.queue.add('any', {});
  await until('the claim', () => proxy.claimCount === 1);
  await worker.close();
  t.is(await job.getState(), 'completed');
});

overHttp(
  'a worker polls for events if a proxy drops the header that makes its fetch wait',
  async t => {
    const { proxy, fixture } = await startProxy(t, 'dropHeader');
    await startIdle(fixture);
    for (const data of [1, 2])
      await fixture.untilState(await fixture.queue.add('any', data), 'completed');
    t.is(proxy.waitCount, 1);
  },
);

overHttp('a wait needs a valid header and a single fetch', async t => {
  const request = { token: 't', lockMs: 1000, worker: 'w', stallsMax: 1, graceMs: 1000 };
  const fetch = { op: 'bullmq.fetch', queue: 'q', atMs: 0, request };
  const recover = { op: 'bullmq.recover', queue: 'q', stallsMax: 1 };
  const cases = [
    ['soon', fetch],
    ['0,10001', fetch],
    ['0,10', recover],
    ['0,10', fetch, fetch],
  ] as const;
  for (const [header, ...operations] of cases) {
    const response = await getCluster().put(
      { operations },
      { 'x-fetch-wait': header },
      '/v1/bullmq/write',
    );
    t.like(response, { status: 400, body: { code: 'badParameter' } });
  }
});
