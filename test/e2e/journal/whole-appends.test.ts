import { cpSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { Client } from '../../../src/sdk/client.ts';
import { createCliRunner, runCli } from '../../fixtures/cli-runner.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { openClient, transports } from '../../sdk/client/conformance.ts';
import { range, take } from '../../sdk/client/streams.ts';

/* Each interface writes concurrent appends. Each reader and each copy must show the same ones. */

type Data = { readonly append: string; readonly text: string };
type Writer = (appends: readonly Data[][], stream: string) => Promise<unknown>;
type Item = { readonly data: Data | Data[] };

const scope = new TeardownScope();
let cluster: TestCluster;
const cli = createCliRunner(() => cluster);
/** The name of each entry's append, with one array for each append. */
const written: string[][] = [];

async function withClient<Result>(
  transport: (typeof transports)[number],
  use: (client: Client) => Promise<Result>,
): Promise<Result> {
  const client = openClient(cluster, transport);
  return await use(client).finally(() => client.close());
}

const transact = (...operations: object[]) =>
  cluster.put(`{"then":${JSON.stringify(operations)}}`, {}, '/v1/txn');

const writers: Record<string, Writer> = {
  'plain HTTP': (appends, stream) =>
    Promise.all(appends.map(entries => cluster.put(entries, {}, `/put_all?stream=${stream}`))),
  put_all: (appends, stream) =>
    transact(...appends.map(entries => ({ op: 'put_all', entries, stream }))),
  put_batches: (batches, stream) => transact({ op: 'put_batches', batches, stream }),
  'the CLI': (appends, stream) =>
    Array.fromAsync(
      appends.values().map(entries =>
        runCli(['put', '--stream', stream, '--url', cluster.url], {
          input: JSON.stringify(entries),
        }),
      ),
    ),
};
for (const transport of transports) {
  const append =
    (toOptions: (name: string) => object): Writer =>
    (appends, stream) =>
      withClient(transport, ({ log }) =>
        Promise.all(
          appends.map((entries, n) =>
            log.append(entries, { stream, ...toOptions(`${stream}${n}`) }),
          ),
        ),
      );
  writers[`append over ${transport}`] = append(() => ({}));
  writers[`traced append over ${transport}`] = append(() => ({ trace: { id: 'a' } }));
  writers[`keyed append over ${transport}`] = append(idempotencyKey => ({ idempotencyKey }));
  writers[`transaction over ${transport}`] = (appends, stream) =>
    withClient(transport, client =>
      client.transaction({ success: appends.map(entries => ({ op: 'append', entries, stream })) }),
    );
}

async function write(name: string, writer: Writer, counts: readonly number[], text = '') {
  const appends = counts.map((count, n) =>
    Array<Data>(count).fill({ append: `${name} ${n}`, text }),
  );
  await writer(appends, name.replaceAll(' ', '-'));
  written.push(...appends.map(toNames));
}

const toNames = (entries: readonly Data[]): string[] => entries.map(({ append }) => append);

async function readAppends(source: TestCluster): Promise<string[][]> {
  const appends: string[][] = [];
  for (let from: number | null = 1; from !== null;) {
    const path: string = `/v1/entries?grouped=true&limit=10000&from=${from}`;
    const { body } = await source.get<{ entries: Item[]; next: number | null }>(path);
    appends.push(...body.entries.map(({ data }) => toNames([data].flat())));
    from = body.next;
  }
  return appends;
}

/** Plain HTTP requests have no order. */
const toSorted = (appends: readonly string[][]): string[] =>
  appends.map(String).toSorted((a, b) => a.localeCompare(b));

const assertWhole = (t: ExecutionContext, appends: readonly string[][], reader?: string) =>
  t.deepEqual(toSorted(appends), toSorted(written), reader);

async function run(t: ExecutionContext, command: string, ...args: string[]): Promise<void> {
  const { code, text } = await cli.run(command, ...args);
  t.is(code, 0, text);
}

async function replaceServer(prepare?: () => Promise<void>): Promise<void> {
  await cluster.kill('n0', 'client');
  cluster.wipe('n0');
  await prepare?.();
  cluster.startServer('n0');
  cluster.startGateway();
  await cluster.leader();
}

test.before(async () => {
  cluster = await TestCluster.start(scope, { count: 1, hasTextRecords: true });
});
test.after.always(() => scope.end());

test.serial('each interface stores concurrent appends one by one', async t => {
  const counts = range(12).map(n => 1 + (n % 3));
  for (const [name, writer] of Object.entries(writers)) {
    await write(name, writer, name === 'the CLI' ? [2, 3] : counts);
    assertWhole(t, await readAppends(cluster), name);
  }
  // These fill more than a page, and many chunks of a pipe.
  await write('large', writers['append over http'] as Writer, [3, 3, 3], 'x'.repeat(600_000));
  assertWhole(t, await readAppends(cluster));
});

test.serial('consumers get whole appends, and tails get their entries', async t => {
  const stored = await readAppends(cluster);
  for (const transport of transports)
    await withClient(transport, async ({ log }) => {
      const batches: string[][] = [];
      await log.consume<Data>(
        transport,
        entries => batches.push(toNames(entries.map(({ data }) => data))),
        { limit: 4, untilCaughtUp: true },
      );
      const parts = batches.flatMap(names => [...Map.groupBy(names, String).values()]);
      t.deepEqual(parts, stored, transport);
      const tail = await take(log.tail<Data>({ from: 1 }), stored.flat().length);
      t.deepEqual(toNames(tail.map(({ data }) => data)), stored.flat(), transport);
    });
});

test.serial('the archive, a backup, the text log and put --from-log keep each append', async t => {
  const [backup, textLog] = [join(cluster.folder, 'one.backup'), join(cluster.folder, 'logs.txt')];
  const { stdout: input } = await runCli(['log', '--json', '--url', cluster.url]);
  const mirror = join(cluster.folder, 'data', 'logs_node_0', 'logs.txt');
  await until('the text log', () => readFileSync(mirror, 'utf8').includes('large 2'));
  cpSync(mirror, textLog);
  await run(t, 'backup', backup);
  await run(t, 'snapshot');
  await until(
    'the archive',
    () => globSync('**/*.jrn', { cwd: cluster.directoryOf('n0') }).length > 0,
  );
  assertWhole(t, await readAppends(cluster), 'archive');

  await replaceServer(() => run(t, 'restore', backup));
  assertWhole(t, await readAppends(cluster), 'backup');

  await replaceServer();
  await run(t, 'restore', '--from-text', textLog);
  assertWhole(t, await readAppends(cluster), 'text log');

  await replaceServer();
  t.like(await runCli(['put', '--from-log', '--url', cluster.url], { input }), { code: 0 });
  assertWhole(t, await readAppends(cluster), 'put --from-log');
});
