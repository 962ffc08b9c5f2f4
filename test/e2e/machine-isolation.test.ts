import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import test from 'ava';
import { createCliRunner } from '../fixtures/cli-runner.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { openClient, transports } from '../sdk/client/conformance.ts';

const teardowns: (() => Promise<void>)[] = [];
let cluster: TestCluster;
const cli = createCliRunner(() => cluster);

const source = `import { spawnSync } from 'node:child_process';
import { defineMachine, listKeys } from '${pathToFileURL(resolve('dist/src/sdk/machine.js'))}';
import { step } from './step.mjs';
const mistakes = {
  split: (state, length) => '.'.repeat(length).split('').length,
  fill: (state, length) => new Array(length).fill(0).length,
  exit: () => process.exit(3),
  block: () => void spawnSync('sleep', ['20']),
};
export default defineMachine({
  name: 'seats', version: 1, initial: { count: 0, byId: {} },
  commands: {
    ...mistakes,
    add: state => (state.count += step),
    note: (state, text) => (state.text = text),
    insert(state, first) { for (let id = first; id < first + 1000; id += 1) state.byId['s' + id] = id; },
    evictTen(state) { for (const id of Object.keys(state.byId).slice(0, 10)) delete state.byId[id]; },
  },
  queries: {
    ...mistakes,
    pid: () => process.pid,
    text: state => state.text,
    size(state, durationMs) {
      const endMs = performance.now() + durationMs;
      const { length } = Object.keys(state.byId);
      while (performance.now() < endMs);
      return length;
    },
    page: (state, after) => listKeys(state.byId, { after, limit: 2 }),
  },
});`;

/** Each server has its own copy of the files. */
function writeFiles(id: string, step: number, suffix = ''): string {
  const file = join(cluster.folder, `code-${id}`, 'seats.mjs');
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, source + suffix);
  writeFileSync(join(dirname(file), 'step.mjs'), `export const step = ${step};`);
  return file;
}

function start(id: string, step = 1, suffix = ''): void {
  cluster.extraFlags.set(id, ['--machine', writeFiles(id, step, suffix)]);
  cluster.startServer(id, ['--max-old-space-size=512']);
}

async function call(path: string, input?: unknown): Promise<Readonly<Record<string, unknown>>> {
  const headers = { 'X-Deadline-Ms': '60000' };
  const url = `/v1/machines/seats/${path}`;
  const { status, body } = await cluster.send('POST', url, JSON.stringify(input), headers);
  return { status, ...JSON.parse(body) };
}

const listExited = (): string[] =>
  cluster.ids.filter(
    id => (cluster.process(id).exitCode ?? cluster.process(id).signalCode) !== null,
  );

const findMismatch = async () =>
  (await cluster.view()).conditions.find(({ code }) => code === 'machineMismatch');

/** An orphan that nothing reaps stays a zombie. */
function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return process.platform !== 'linux' || !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return false;
  }
}

test.before(async () => {
  cluster = await TestCluster.create({ teardown: run => teardowns.push(run) });
  for (const id of cluster.ids) start(id);
  cluster.startGateway();
  await cluster.waitForHealth('GREEN');
  await until('the machine to start', async () => (await call('commands/add'))['status'] === 200);
});

test.after.always(async () => {
  for (const run of teardowns) await run();
});

test.serial('health and doctor report different code, but not another location', async t => {
  t.is(await findMismatch(), undefined);
  await cluster.kill('n2');
  start('n2', 100);
  const mismatch = await until('the mismatch', findMismatch);
  t.deepEqual(mismatch.servers, ['n2']);
  const { code, text } = await cli.run('doctor');
  t.is(code, 1);
  t.regex(text, /different code for the state machine seats@1/);
  await cluster.kill('n2');
  start('n2');
  await cluster.waitForHealth('GREEN');
  t.is(await findMismatch(), undefined);
});

test.serial('a fatal error of V8 fails one SDK call and no server, over HTTP and gRPC', async t => {
  const machine = (await import(pathToFileURL(writeFiles('client', 1)).href)).default;
  for (const transport of transports) {
    const client = openClient(cluster, transport);
    t.teardown(() => client.close());
    const { commands } = client.machine(machine);
    const split = commands['split'] as (length: number) => Promise<unknown>;
    const error = await t.throwsAsync(split(200_000_000));
    t.like(error, { code: 'machineFailed' });
  }
  t.deepEqual(listExited(), []);
  const logs = cluster.ids.map(id => cluster.output(id)).join();
  t.regex(logs, /the command "split" of the state machine "seats" (crashed|did not end)/);
  t.like(await call('commands/add'), { result: 2 });
});

test.serial('calls that exit or cannot be interrupted fail, on leader and followers', async t => {
  t.like(await call('commands/exit'), { status: 409, reason: 'crashed' });
  const { result: pid } = await call('queries/pid');
  t.like(await call('commands/block'), { status: 409, reason: 'timeLimit' });
  t.false(isRunning(Number(pid)));
  t.like(await call('commands/fill', 50_000_000), { status: 409, code: 'machineFailed' });
  for (const id of cluster.ids) {
    const reply = await call(`queries/exit?consistency=local&server=${id}`);
    t.like(reply, { status: 409, reason: 'crashed' });
    t.regex(String(reply['detail']), /the query "exit" .* \(exit code 3\)/);
  }
  t.deepEqual(listExited(), []);
  t.like(await call('commands/add'), { result: 3 });
});

test.serial(
  'a killed code process is replaced without a failed call, with the same state',
  async t => {
    const text = 'line\nbreaks\u2028and a lone \ud800';
    t.like(await call('commands/note', text), { result: text });
    const pid = Number((await call('queries/pid'))['result']);
    process.kill(pid, 'SIGKILL');
    await until('the process to end', () => !isRunning(pid));
    t.like(await call('queries/text'), { result: text });
  },
);

test.serial('calls list a table of 300,000 keys, in pages or whole', async t => {
  for (let first = 0; first < 300_000; first += 1000) {
    await until('an insert', async () => (await call('commands/insert', first))['status'] === 200);
  }
  const { status, index, detail } = await call('commands/evictTen');
  t.is(status, 200, String(detail));
  // The gateway abandons its first attempt on each server after 1 s.
  for (const consistency of ['lease', 'local']) {
    const path = `queries/size?consistency=${consistency}&minIndex=${index}`;
    const reply = await call(path, 1200);
    t.like(reply, { result: 299_990 }, `${path}: ${JSON.stringify(reply)}`);
  }
  const leader = await cluster.leader();
  const follower = cluster.ids.find(id => id !== leader);
  const page = `queries/page?consistency=local&server=${follower}&minIndex=${index}`;
  t.deepEqual((await call(page, 's99997'))['result'], ['s99998', 's99999']);
});

test.serial('the code process ends with its server', async t => {
  for (const [id, signal] of [
    ['n0', 'SIGTERM'],
    ['n1', 'SIGKILL'],
  ] as const) {
    const pid = Number((await call(`queries/pid?consistency=local&server=${id}`))['result']);
    t.true(isRunning(pid));
    cluster.signal(id, signal);
    await until('the process to end', () => !isRunning(pid));
  }
});

test.serial('a file that loads only once runs in the server, with a warning', async t => {
  cluster = await TestCluster.create(t, { count: 1 });
  const lock = JSON.stringify(join(cluster.folder, 'lock'));
  start('n0', 1, `(await import('node:fs')).writeFileSync(${lock}, '', { flag: 'wx' });`);
  cluster.startGateway();
  await until(
    'a call',
    async () => (await call('commands/add').catch(() => undefined))?.['status'] === 200,
  );
  t.is((await call('queries/pid'))['result'], cluster.process('n0').pid);
  t.regex(cluster.output('n0'), /cannot load the --machine files in a child process/);
});
