import { once } from 'node:events';
import { createServer, request as sendRequest } from 'node:http';
import { setTimeout as wait } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import * as bullmq from 'bullmq';
import { createBackendFactory } from '../../../src/sdk/bullmq/index.ts';
import { createClient } from '../../../src/sdk/client.ts';
import { Queue, QueueEvents, Worker } from '../../../src/sdk/jobs/index.ts';
import { freePorts } from '../../fixtures/free-ports.ts';
import { startProgram } from '../../fixtures/programs.ts';
import { sharedCluster } from '../../fixtures/shared-cluster.ts';
import { until } from '../../fixtures/until.ts';

const { getCluster } = sharedCluster(test);
/** Long enough for several retries. */
const outageMs = 1500;

async function startProxy(t: ExecutionContext) {
  let refusalStatus: number | undefined;
  const server = createServer((request, response) => {
    if (refusalStatus !== undefined) {
      response.writeHead(refusalStatus, { 'content-type': 'text/html', location: '/login' });
      return void response.end('<h1>proxy</h1>');
    }
    const { method, headers } = request;
    const upstream = sendRequest(getCluster().url + request.url, { method, headers }, reply =>
      reply.pipe(response.writeHead(reply.statusCode ?? 0, reply.headers)),
    );
    request.pipe(upstream.on('error', () => response.destroy()));
    response.on('close', () => response.writableEnded || upstream.destroy());
  });
  const [port] = await freePorts(1);
  await once(server.listen(port, '127.0.0.1'), 'listening');
  t.teardown(() => server.close().closeAllConnections());
  const refuse = async (status: number): Promise<void> => {
    refusalStatus = status;
    server.closeAllConnections();
    await wait(outageMs);
    refusalStatus = undefined;
  };
  return { url: `http://127.0.0.1:${port}`, refuse };
}

/** Starts a worker and a listener of each API. Their first jobs run until `outage` resolves. */
async function startWorkers(
  t: ExecutionContext,
  url: string,
  name: string,
  outage: Promise<unknown>,
) {
  const counts = { started: 0, completed: 0 };
  const handle = async (): Promise<void> => {
    counts.started += 1;
    await outage;
  };
  const [onCompleted, ignore] = [() => (counts.completed += 1), () => undefined];
  bullmq.setDefaultBackendFactory(createBackendFactory(url));
  const [bullName, options] = [`bull-${name}`, { connection: {}, lastEventId: '0' }];
  const queues = [new Queue(url, name), new bullmq.Queue(bullName, options)] as const;
  const events = new QueueEvents(url, name).on('done', onCompleted).on('error', ignore);
  const parts = [
    events,
    new Worker(url, name, handle).on('error', ignore),
    new bullmq.Worker(bullName, handle, options).on('error', ignore),
    new bullmq.QueueEvents(bullName, options).on('completed', onCompleted).on('error', ignore),
  ];
  for (const part of [...queues, ...parts]) t.teardown(async () => await part.close());
  await events.waitUntilReady();
  const addJobs = () => Promise.all([queues[0].add('a', 1), queues[1].add('a', 1)]);
  await addJobs();
  await until('both jobs run', () => counts.started === 2);
  return { counts, addJobs };
}

for (const status of [200, 302, 401, 404, 413, 503]) {
  test.serial(`calls, streams and workers outlast a proxy's own HTTP ${status}`, async t => {
    const [{ url, refuse }, name] = [await startProxy(t), `s${status}`];
    const client = createClient({ endpoints: [url], timeoutMs: 30_000 });
    t.teardown(() => client.close());
    const command = startProgram(t, [
      process.execPath,
      'dist/main.js',
      'log',
      '--follow',
      '--url',
      url,
    ]);
    await until('the command follows', async () => {
      await client.log.append([{ name }]);
      return command.output().includes(name);
    });
    const [watch, tail] = [client.kv.watch({ key: name }), client.log.tail({ stream: name })];
    await Promise.all([watch.ready, tail.ready]);
    const items = Promise.all([watch.next(), tail.next()]);
    const consumed: unknown[] = [];
    void client.log.consume(name, entries => void consumed.push(...entries), { stream: name });
    const lock = await client.locks.acquire(name, { ttlMs: 60_000 });
    const waiter = client.locks.acquire(name, { waitMs: 60_000 });
    const trigger = new EventTarget();
    const { counts, addJobs } = await startWorkers(t, url, name, once(trigger, 'outage'));

    const outage = refuse(status);
    trigger.dispatchEvent(new Event('outage'));
    const sharedCalls = Promise.all([1, 2, 3].map(() => client.kv.increment(`count-${name}`)));
    await Promise.all([outage, addJobs(), lock.release(), client.kv.put(name, 'after')]);
    await client.log.append([{ status, text: `after-${name}` }], { stream: name });

    t.deepEqual(
      (await sharedCalls).sort((a, b) => a - b),
      [1, 2, 3],
    );
    t.like(await items, [{ value: { key: name } }, { value: { data: { status } } }]);
    await (await waiter).release();
    await command.waitFor(new RegExp(`after-${name}`));
    await until('all work is done', () => counts.completed === 4 && consumed.length === 1);
    t.is(counts.started, 4);
  });
}
