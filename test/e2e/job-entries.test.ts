import { once } from 'node:events';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { WorkStream } from '../../src/client/connection/work-stream.ts';
import { connect, Queue, Worker } from '../../src/sdk/jobs/index.ts';
import { startCluster } from '../../src/testing/index.ts';
import { sharedCluster } from '../fixtures/shared-cluster.ts';
import { until } from '../fixtures/until.ts';

/* Counts the log entries and requests that a job costs. */

const { getCluster, request } = sharedCluster(test);
const jobCount = 100;
/** Allows for the first claim, sessions and the leader's own entries. */
const overheadMax = 20;

async function readLastIndex(): Promise<number> {
  const { headers } = await request('POST', '/v1/jobs', { queue: 'marker', payload: 1 });
  return Number(headers.get('x-raft-index'));
}

function connectOver(t: ExecutionContext, transport: string) {
  const { folder, url } = getCluster();
  if (transport === 'HTTP') return url;
  const client = connect({ config: join(folder, 'client.json') });
  t.teardown(() => client.close());
  return client;
}

for (const transport of ['gRPC', 'HTTP']) {
  test.serial(`a job's result and the next claim are one entry over ${transport}`, async t => {
    const cluster = connectOver(t, transport);
    const queue = new Queue(cluster, `backlog-${transport}`);
    await queue.addBulk(Array.from({ length: jobCount }, (_, data) => ({ type: 'a', data })));
    const { send } = WorkStream.prototype;
    let separateCount = 0;
    WorkStream.prototype.send = function countAndSend(message) {
      separateCount += 1;
      send.call(this, message);
    };
    t.teardown(() => Object.assign(WorkStream.prototype, { send }));
    const firstIndex = await readLastIndex();
    const worker = new Worker(cluster, queue.name, () => undefined);
    let completedCount = 0;
    worker.on('completed', () => {
      completedCount += 1;
    });
    // The last result is acknowledged although its claim gets no job.
    await until('all results', () => completedCount === jobCount);
    const entryCount = (await readLastIndex()) - firstIndex;
    t.true(entryCount <= jobCount + overheadMax, `${entryCount} entries`);
    if (typeof cluster !== 'string') {
      const requestCount = cluster.sent.messages + separateCount;
      t.true(requestCount <= jobCount + overheadMax, `${requestCount} requests`);
    }
    await worker.close();
  });

  test.serial(
    `the entry that adds a job gives it to a waiting worker over ${transport}`,
    async t => {
      const worker = new Worker(connectOver(t, transport), `idle-${transport}`, () => undefined);
      const isWaiting = async () =>
        JSON.stringify((await request('GET', '/v1/workers?idle=true')).body).includes(
          `idle-${transport}`,
        );
      const firstIndex = await readLastIndex();
      for (let payload = 0; payload < jobCount / 2; payload += 1) {
        await until('a waiting claim', isWaiting);
        const job = { queue: `idle-${transport}`, payload };
        await Promise.all([once(worker, 'completed'), request('POST', '/v1/jobs', job)]);
      }
      // One entry adds and claims a job, and one completes it.
      const entryCount = (await readLastIndex()) - firstIndex;
      t.true(entryCount <= jobCount + overheadMax, `${entryCount} entries`);
      await worker.close();
    },
  );
}

test.serial(
  "POST /v1/jobs/settle claims the next job without waiting, also at a server's own gateway",
  async t => {
    const cluster = await startCluster({ servers: 1 });
    t.teardown(() => cluster.stop());
    const request = async (method: string, path: string, content: object) => {
      const options = {
        method,
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify(content),
      };
      const response = await fetch(`${cluster.endpoints[0]}${path}`, options);
      return { body: (await response.json()) as Record<string, unknown> };
    };
    const claim = { worker: 'w', queues: ['plain'] };
    await request(
      'POST',
      '/v1/jobs',
      [1, 2].map(payload => ({ queue: 'plain', payload })),
    );
    type Jobs = { readonly id: string; readonly token: number }[];
    const complete = async (held: unknown, next: object = claim) => {
      const jobs = (held as Jobs).map(({ id, token }) => ({ id, token, action: 'complete' }));
      return (await request('POST', '/v1/jobs/settle', { jobs, claim: next })).body;
    };
    const { jobs } = (await request('POST', '/v1/jobs/claim', claim)).body;
    t.regex(String((await complete(jobs, { ...claim, waitMs: 1 }))['detail']), /waitMs/);
    const first = await complete(jobs);
    t.like(first, { jobs: [{ accepted: true }], claimed: [{ payload: 2 }] });
    const second = await complete(first['claimed']);
    t.like(second, { jobs: [{ accepted: true }] });
    t.deepEqual(second['claimed'], []);
  },
);
