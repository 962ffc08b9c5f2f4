import { once } from 'node:events';
import { type OutgoingHttpHeaders, request } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import test, { type ExecutionContext } from 'ava';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/* The requests of log shippers that have a backlog. They set no deadline. */

const line = JSON.stringify({ host: 'web-1', message: 'GET /index.html 200 '.repeat(12) });
const countLines = (bytes: number): number => Math.floor(bytes / line.length);
/** Like Vector, it does not count the commas. */
const createBatch = (bytes: number): Buffer =>
  Buffer.from(`[${Array(countLines(bytes)).fill(line).join()}]`);

const scope = new TeardownScope();
let cluster: TestCluster;

test.before(async () => {
  cluster = await TestCluster.create(scope, { timing: 'default' });
  for (const id of cluster.ids) cluster.startServer(id);
  // This gives the gateway the smallest buffer budget, 32 MiB.
  cluster.startGateway(undefined, ['--max-old-space-size=128']);
  await cluster.waitForHealth('GREEN');
});
test.after.always(() => scope.end());

type Pace = { readonly durationMs: number; readonly stopsAt?: number };

/** Sends a body at an even pace, and returns the body of the response. */
async function upload(
  t: ExecutionContext,
  body: Buffer,
  { durationMs, stopsAt = body.length }: Pace,
  headers: OutgoingHttpHeaders = {},
): Promise<{ count?: number; last?: number; code?: string; detail?: string }> {
  const call = request(`${cluster.url}/put_all?stream=logs/web`, {
    method: 'POST',
    agent: false,
    headers: { 'content-type': 'application/json', 'content-length': body.length, ...headers },
  });
  t.teardown(() => call.destroy());
  const response = once(call, 'response').then(([message]) => json(message));
  call.on('error', () => undefined);
  const stepBytes = Math.ceil(body.length / Math.max(1, durationMs / 100));
  for (let offset = 0; offset < stopsAt && !call.destroyed; offset += stepBytes) {
    call.write(body.subarray(offset, Math.min(stopsAt, offset + stepBytes)));
    await sleep(100);
  }
  return (await response) as object;
}

test.serial("Vector's default batch of 10,000,000 bytes reaches every server", async t => {
  const { count, last } = await upload(t, createBatch(10_000_000), { durationMs: 0 });
  t.is(count, countLines(10_000_000));
  for (const id of cluster.ids) {
    await until(`the last entry at ${id}`, async () => {
      const { body } = await cluster.send('GET', `/v1/entries?server=${id}&from=${last}`);
      return body.includes(line);
    });
  }
});

test.serial(
  'an upload ends when it stalls or its explicit deadline passes, not after 5 s',
  async t => {
    const [body, slow] = [createBatch(2_000_000), { durationMs: 7000 }];
    const [plain, compressed, stalled, late] = await Promise.all([
      upload(t, body, slow),
      upload(t, gzipSync(body), slow, { 'content-encoding': 'gzip' }),
      upload(t, body, { ...slow, stopsAt: 100_000 }),
      upload(t, body, slow, { 'x-deadline-ms': 5000 }),
    ]);
    t.like(plain, { count: countLines(2_000_000) });
    t.like(compressed, { count: countLines(2_000_000) });
    t.like(stalled, { code: 'requestTimeout', outcome: 'rejected' });
    t.regex(String(stalled.detail), /stopped arriving/);
    t.like(late, { code: 'requestTimeout', outcome: 'rejected' });
  },
);

test.serial('slow uploads that exceed the buffer budget are stored or told to retry', async t => {
  const body = createBatch(10_000_000);
  const responses = await Promise.all(
    Array.from({ length: 8 }, () => upload(t, body, { durationMs: 7000 })),
  );
  const outcomes = responses.map(({ code = 'stored' }) => code);
  t.log(outcomes);
  t.true(outcomes.includes('stored'));
  t.deepEqual(
    outcomes.filter(outcome => outcome !== 'stored' && outcome !== 'overloaded'),
    [],
  );
});
