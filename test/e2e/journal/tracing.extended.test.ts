import { join } from 'node:path';
import { propagation, ROOT_CONTEXT } from '@opentelemetry/api';
import test, { type ExecutionContext } from 'ava';
import { Worker } from '../../../src/sdk/jobs/index.ts';
import { readCodeBlocks } from '../../docs/pages.ts';
import { startBackup } from '../../fixtures/backup-process.ts';
import { allowOnly, createCliRunner, runCli } from '../../fixtures/cli-runner.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { openClient, transports } from '../../sdk/client/conformance.ts';
import { take } from '../../sdk/client/streams.ts';
import {
  createTracer,
  describeActiveTrace,
  inTrace,
  registerOpenTelemetry,
} from '../../sdk/jobs/open-telemetry.ts';

registerOpenTelemetry();

type Entry = {
  readonly data: object;
  readonly trace?: Readonly<Record<string, string>> | undefined;
};

const toTraceparent = (digit: string): string => `00-${digit.repeat(32)}-${digit.repeat(16)}-01`;
/** Returns the first digit of each entry's trace ID, or a dash. */
const listTraces = (entries: readonly Entry[]): string =>
  entries.map(({ trace }) => trace?.['traceparent']?.[3] ?? '-').join('');
const readTraces = async (cluster: TestCluster, query = ''): Promise<string> =>
  listTraces((await cluster.get<{ entries: Entry[] }>(`/v1/entries?${query}`)).body.entries);

function connect(
  t: ExecutionContext,
  cluster: TestCluster,
  transport: (typeof transports)[number] = 'http',
) {
  const client = openClient(cluster, transport);
  t.teardown(() => client.close());
  return client;
}

/** Appends in every way that the SDK has. The entries then have `expectedTraces`. */
async function appendAll(client: ReturnType<typeof connect>, stream?: string): Promise<void> {
  const target = stream === undefined ? {} : { stream };
  const append = (options = {}) => client.log.append([{}], { ...target, ...options });
  await inTrace('1', append);
  await Promise.all([inTrace('2', append), append(), inTrace('3', append), inTrace('3', append)]);
  await inTrace('4', () =>
    client.transaction({ success: [{ op: 'append', entries: [{}], ...target }] }),
  );
  await inTrace('f', () => append({ trace: { traceparent: toTraceparent('5') } }));
  const idempotencyKey = crypto.randomUUID();
  for (const digit of 'ef') await inTrace(digit, () => append({ idempotencyKey }));
}
const expectedTraces = '12-3345-';

for (const transport of transports) {
  test.serial(
    `a trace leads from a request through its event and consumer to a job, over ${transport}`,
    async t => {
      const cluster = await TestCluster.start(t, { count: 1 });
      const client = connect(t, cluster, transport);
      await Promise.all(
        [...'123'].map(digit =>
          inTrace(digit, () => client.log.append([{ digit }], { stream: `orders/${digit}` })),
        ),
      );
      const handlerTraces = new Set<string>();
      const consumer = inTrace('f', () =>
        client.log.consume(
          'shipping',
          async (entries, { commit }) => {
            handlerTraces.add(describeActiveTrace());
            const jobs = entries.map(({ data, trace }) => ({
              queue: 'ship',
              payload: data,
              trace,
            }));
            await inTrace('9', () =>
              commit({
                success: [
                  { op: 'addJobs', jobs },
                  { op: 'append', entries: [{}], stream: 'shipped' },
                ],
              }),
            );
          },
          { prefix: 'orders/' },
        ),
      );
      const jobTraces: string[] = [];
      const worker = new Worker<{ digit: string }>(cluster.url, 'ship', ({ data }) => {
        jobTraces.push(`${data.digit}: ${describeActiveTrace()}`);
      });
      t.teardown(() => worker.close());
      await until('three jobs', () => jobTraces.length === 3);
      t.deepEqual(
        new Set(jobTraces),
        new Set(['1: 1 undefined', '2: 2 undefined', '3: 3 undefined']),
      );
      t.deepEqual([...handlerTraces], ['undefined undefined']);
      t.is(await readTraces(cluster, 'stream=shipped'), '9');
      await worker.close();
      await client.close();
      await consumer;
    },
  );

  test.serial(`reads and tails return the trace of each append, over ${transport}`, async t => {
    const cluster = await TestCluster.start(t, { count: 1 });
    const client = connect(t, cluster, transport);
    const tail = client.log.tail({ from: 1 });
    await client.log.append([{}]);
    await take(tail, 1);
    await appendAll(client);
    await appendAll(client, 'a');
    t.is(listTraces(await take(tail, 16)), expectedTraces.repeat(2));
    const { entries, history } = await client.log.read({ from: 2 });
    t.is(listTraces(entries), expectedTraces.repeat(2));
    t.deepEqual(Object.keys(entries[0] ?? {}), ['seq', 'time', 'trace', 'data']);
    t.deepEqual(entries[0]?.trace, { traceparent: toTraceparent('1') });
    t.is(listTraces((await client.log.read({ stream: 'a', history })).entries), expectedTraces);
    const own = { baggage: 'user=bob' };
    await inTrace('1', async () => {
      await client.log.append([{}], { stream: 'b' });
      await client.transaction({ success: [{ op: 'append', entries: [{}], stream: 'b' }] });
      await client.log.append([{}], { stream: 'b', trace: own });
    });
    t.deepEqual(
      (await client.log.read({ stream: 'b' })).entries.map(({ trace }) => trace),
      [{ traceparent: toTraceparent('1') }, { traceparent: toTraceparent('1') }, own],
    );
    for (const trace of [{ traceparent: 'x'.repeat(1024) }, { n: 1 }, 'text'])
      await t.throwsAsync(client.log.append([{}], { trace } as never), {
        message: /options.trace .*1024 bytes/,
      });
  });
}

test.serial(
  "with OpenTelemetry's SDK, the guide's consumer and its jobs continue each request's trace",
  async t => {
    const cluster = await TestCluster.start(t, { count: 1 });
    const client = connect(t, cluster);
    const { tracer, exporter } = createTracer();
    const orders = [1, 2, 3];
    await Promise.all(
      orders.map(order =>
        tracer.startActiveSpan(`request ${order}`, async span => {
          await client.log.append([{ order }], { stream: `orders/${order}` });
          span.end();
        }),
      ),
    );
    const [example] = readCodeBlocks('docs/guides/journal.md', 'Tracing');
    const program = example
      .replace('gossip-raft/client', import.meta.resolve('gossip-raft/client'))
      .replace('http://127.0.0.1:8000', cluster.url);
    await tracer.startActiveSpan('startup', async span => {
      await import(`data:text/javascript,${encodeURIComponent(program)}`);
      span.end();
    });
    await client.log.consume<{ order: number }>(
      'billing',
      entries => {
        for (const { data, trace } of entries)
          tracer
            .startSpan(`bill ${data.order}`, {}, propagation.extract(ROOT_CONTEXT, trace ?? {}))
            .end();
      },
      { prefix: 'orders/', untilCaughtUp: true },
    );
    const worker = new Worker<{ order: number }>(cluster.url, 'ship', ({ data }) => {
      tracer.startSpan(`ship ${data.order}`).end();
    });
    t.teardown(() => worker.close());
    await until('all spans', () => exporter.getFinishedSpans().length === 3 * orders.length + 1);
    await worker.close();

    const spans = new Map(exporter.getFinishedSpans().map(span => [span.name, span]));
    const traceIds = [...spans.values()].map(span => span.spanContext().traceId);
    t.is(new Set(traceIds).size, orders.length + 1);
    for (const order of orders) {
      const request = spans.get(`request ${order}`);
      t.is(request?.parentSpanContext, undefined);
      const { traceId, spanId } = request?.spanContext() ?? t.fail();
      for (const step of ['bill', 'ship']) {
        const span = spans.get(`${step} ${order}`);
        t.is(span?.spanContext().traceId, traceId);
        t.like(span?.parentSpanContext, { traceId, spanId, isRemote: true });
      }
    }
  },
);

test.serial('the header traceparent applies to appends, but not to their idempotency', async t => {
  const cluster = await TestCluster.start(t, { count: 1 });
  const post = (path: string, body: unknown, traceparent: string, headers = {}) =>
    cluster.send('POST', path, JSON.stringify(body), { traceparent, ...headers });
  const append = { op: 'put_all', entries: [{}] };
  await post('/put_all', [{}, {}], toTraceparent('1'), { tracestate: 'a=b' });
  await post('/put_key?stream=a', {}, toTraceparent('2'), { tracestate: 'x'.repeat(2000) });
  const then = [append, { ...append, trace: { traceparent: toTraceparent('4') } }];
  await post('/v1/txn', { then }, toTraceparent('3'));
  await post(`/v1/txn?batch=${crypto.randomUUID()}`, { then }, toTraceparent('f'));
  for (const invalid of ['x', toTraceparent('0'), `${toTraceparent('f')}-more`])
    await post('/put_all', [{}], invalid);
  for (const traceparent of [toTraceparent('5'), toTraceparent('f'), ''])
    t.like(await post('/put_all', [{}], traceparent, { 'idempotency-key': 'k' }), { status: 200 });
  t.is(await readTraces(cluster), '11234-4---5');
  const { entries } = (await cluster.get<{ entries: Entry[] }>('/v1/entries')).body;
  t.deepEqual(entries[0]?.trace, { traceparent: toTraceparent('1'), tracestate: 'a=b' });
  t.deepEqual(entries[2]?.trace, { traceparent: toTraceparent('2') });
  // The gateway merges these into one transaction.
  await Promise.all(
    [...'6789'].map(digit => post(`/put_all?stream=b/${digit}`, [{}], toTraceparent(digit))),
  );
  for (const digit of '6789') t.is(await readTraces(cluster, `stream=b/${digit}`), digit);
});

test.serial('traces survive the archive, a trim, a join, backups and a copy', async t => {
  const [cluster, target] = await Promise.all([
    TestCluster.start(t, { count: 1 }),
    TestCluster.start(t, { count: 1 }),
  ]);
  const cli = createCliRunner(() => cluster);
  const run = async (...args: Parameters<typeof cli.run>) => {
    const result = await cli.run(...args);
    t.is(result.code, 0, result.text);
  };
  const client = connect(t, cluster);
  await appendAll(client);
  await appendAll(client, 'a');
  // The header "data" must not be taken for the entry's data.
  const trace = { traceparent: toTraceparent('6'), data: 'é' };
  const { last } = await client.log.append([{ n: 1 }, { n: 2 }], { stream: 'b', trace });
  await run('snapshot');
  await client.log.trim({ stream: 'b', before: last });
  await run('snapshot', '--erase');
  const expected = `${expectedTraces.repeat(2)}6`;
  t.is(await readTraces(cluster), expected);
  t.is(await readTraces(cluster, 'prefix='), `${expectedTraces}6`);

  t.is(
    (await runCli(['log', '--from', String(last), '--url', cluster.url])).stdout,
    `${last}\t{"n":2}\n`,
  );
  const { stdout: input } = await runCli([
    'log',
    '--json',
    '--allow-truncated',
    '--url',
    cluster.url,
  ]);
  t.like(await runCli(['put', '--from-log', '--url', target.url], { input }), { code: 0 });
  t.is(await readTraces(target), expected);
  t.like(await target.get('/v1/entries?stream=b'), {
    body: { entries: [{ trace, data: { n: 2 } }] },
  });

  const restore = async (...args: string[]) => {
    await cluster.kill('n0');
    cluster.wipe('n0');
    await run('restore', ...args);
    cluster.startServer('n0');
    await cluster.leader();
  };
  const file = join(cluster.folder, 'one.backup');
  await run('backup', file);
  await restore(file);
  t.is(await readTraces(cluster), expected);
  const folder = join(cluster.folder, 'continuous/');
  const backup = startBackup([folder, '--follow', '--url', cluster.url], allowOnly(cluster.url));
  t.teardown(() => void backup.stop('SIGKILL'));
  await backup.waitFor(/following/);
  await cluster.put([{}], { traceparent: toTraceparent('7') });
  t.is(await backup.stop(), 0);
  await restore(folder);
  await run('snapshot');
  await run('snapshot', '--erase');
  t.is(await readTraces(cluster), `${expected}7`);
  await cluster.resize(['n0', 'n1']);
  await cluster.kill('client');
  cluster.writeConfigFiles('client');
  cluster.startGateway();
  await until(
    'the new server has the traces',
    async () => (await readTraces(cluster, 'server=n1').catch(() => '')) === `${expected}7`,
  );
});
