import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { pathToFileURL } from 'node:url';
import test from 'ava';
import { runCli } from '../fixtures/cli-runner.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { plantDivergence } from '../fixtures/plant-divergence.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const [right, wrong] = ['balance=100', 'balance=900'];

/** Makes a process decode one value wrongly, as a lasting bug or a fault in its memory would. */
const faultSource = `
for (const name of ['latin1Slice', 'toString']) {
  const decode = Buffer.prototype[name];
  Buffer.prototype[name] = function (...options) {
    const text = decode.apply(this, options);
    return text === '${right}' ? '${wrong}' : text;
  };
}`;

const readAt = (cluster: TestCluster, query: string) =>
  cluster.send('GET', `/v1/kv/account?${query}`);

const waitForLog = (cluster: TestCluster, id: string, text: string) =>
  until(`${id} to log "${text}"`, () => cluster.output(id).includes(text), 60_000);

const listEvidence = (directory: string): string[] =>
  readdirSync(directory).filter(name => name.startsWith('diverged'));

const transferTo = (cluster: TestCluster, id: string) =>
  cluster.send('POST', '/v1/leader/transfer', JSON.stringify({ to: id }));

const makeLeader = (cluster: TestCluster, id: string) =>
  until(`${id} to lead`, async () => {
    if ((await cluster.leader()) === id) return true;
    await transferTo(cluster, id);
    return false;
  });

test('a leader with a lasting fault steps down, serves nothing, and stays diverged across a restart', async t => {
  const cluster = await TestCluster.create(t);
  const [etcdPort] = await freePorts(1);
  const faultPath = join(cluster.folder, 'fault.mjs');
  const directory = join(cluster.folder, 'data', 'n2');
  const cli = (...args: string[]) =>
    runCli(args, { env: { GOSSIP_RAFT_CONFIG: join(cluster.folder, 'client.json') } });
  writeFileSync(faultPath, faultSource);
  cluster.extraFlags.set('n2', ['--etcd', String(etcdPort)]);
  for (const id of ['n0', 'n1']) cluster.startServer(id);
  cluster.startServer('n2', ['--import', pathToFileURL(faultPath).href]);
  cluster.startGateway();
  await makeLeader(cluster, 'n2');
  t.true((await cluster.send('PUT', '/v1/kv/account', right)).status < 300);
  await waitForLog(cluster, 'n2', 'repair started');

  const refusedRead = await readAt(cluster, 'consistency=local&server=n2');
  t.is(refusedRead.status, 503);
  t.regex(refusedRead.body, /differs from the majority/);
  for (const consistency of ['quorum', 'lease', 'local', 'local', 'local'])
    t.is((await readAt(cluster, `consistency=${consistency}`)).body, right, consistency);
  const etcdRead = await fetch(`http://127.0.0.1:${etcdPort}/v3/kv/range`, {
    method: 'POST',
    body: JSON.stringify({ key: btoa('account'), serializable: true }),
  });
  t.is(etcdRead.status, 503);
  const probe = async (path: string) => (await fetch(`http://127.0.0.1:${etcdPort}${path}`)).text();
  t.regex(await probe('/readyz/data_corruption'), /^\[-\]data_corruption failed/);
  t.regex(await probe('/health?serializable=true'), /ALARM CORRUPT/);
  t.regex(await probe('/health?serializable=true&exclude=CORRUPT'), /"health":"true"/);
  t.is(await probe('/livez'), 'ok\n');
  t.regex((await transferTo(cluster, 'n2')).body, /differs from the majority/);
  const backupPath = join(cluster.folder, 'state.backup');
  t.is((await cli('backup', backupPath)).code, 0);
  t.true(readFileSync(backupPath).includes(right));
  t.false(readFileSync(backupPath).includes(wrong));

  // Every repair fails, because the server decodes the peer's snapshot wrongly too.
  await waitForLog(cluster, 'n2', 'condition repairStuck');
  t.false(cluster.output('n2').includes('repair finished'));
  t.is(listEvidence(directory).length, 1);
  t.not((await cluster.view()).health, 'GREEN');
  t.regex((await cli('doctor')).stdout, /keeps diverging/);

  await cluster.kill('n2');
  const exported = await cli('export', directory, join(cluster.folder, 'export.jsonl'));
  t.regex(exported.stderr, /differed from the majority's/);
  const recovery = await cli('recover', directory, '--dry-run');
  t.regex(recovery.stdout + recovery.stderr, /differed from the majority's/);
  cluster.startServer('n2');
  await waitForLog(cluster, 'n2', 'repair finished');
  t.is((await readAt(cluster, 'consistency=local&server=n2')).body, right);
  await cluster.waitForHealth('GREEN');
});

test('a secured server repairs wrong values in its snapshot, log, journal and mirrors', async t => {
  const cluster = await TestCluster.start(t, {
    security: 'require',
    hasTextRecords: true,
    hasDatabase: true,
    limits: { snapshotIntervalBytes: 65_536 },
  });
  const directory = join(cluster.folder, 'data', 'n2');
  const addJob = () =>
    cluster.send('POST', '/v1/jobs', JSON.stringify({ queue: 'q', type: 't', payload: right }));
  await until('the first write', async () => (await addJob()).status < 300);
  await cluster.send('PUT', '/v1/kv/account', right);
  await cluster.put([{ archived: right }]);
  await cluster.send('PUT', '/v1/kv/filler', 'x'.repeat(70_000));
  await waitForLog(cluster, 'n2', 'saved a snapshot');
  await cluster.put([{ note: right }]);
  await cluster.entriesPerServer();
  await cluster.kill('n2');
  const planted = await plantDivergence(directory, { from: right, to: wrong });
  t.true(planted.snapshotRecords > 0 && planted.logEntries > 0);

  cluster.startServer('n2');
  await waitForLog(cluster, 'n2', 'repair finished');
  await makeLeader(cluster, 'n2');
  t.is((await readAt(cluster, 'consistency=quorum')).body, right);
  t.deepEqual(
    (await cluster.entries('n2')).map(({ data }) => data),
    [{ archived: right }, { note: right }],
  );

  const containsWrong = (folder: string, pattern: RegExp): boolean =>
    readdirSync(folder)
      .filter(name => pattern.test(name))
      .some(name => readFileSync(join(folder, name)).includes(wrong));
  const [evidence = ''] = listEvidence(directory);
  t.false(containsWrong(directory, /\.(snap|snapshot|wal|jrn)$/));
  t.true(containsWrong(join(directory, evidence), /\.snap(shot)?$/));
  t.true(containsWrong(join(directory, evidence), /\.wal$/));
  t.true(containsWrong(join(directory, evidence, 'memory'), /\.snap(shot)?$/));
  const textDirectory = join(cluster.folder, 'data', 'logs_node_2');
  t.true(containsWrong(textDirectory, /^logs\.diverged\.txt$/));
  t.false(containsWrong(textDirectory, /^logs\.txt$/));
  const database = new DatabaseSync(join(directory, 'raft.db'), { readOnly: true });
  t.teardown(() => database.close());
  await until('raft.db to hold the repaired job', () =>
    JSON.stringify(database.prepare('SELECT payload FROM jobs').all()).includes(right),
  );

  await cluster.kill('n2');
  cluster.startServer('n2');
  const readAfterRestart = await until('n2 to serve reads', async () => {
    const { status, body } = await readAt(cluster, 'consistency=local&server=n2');
    return status === 200 && body;
  });
  t.is(readAfterRestart, right);
  await cluster.waitForHealth('GREEN');
  t.deepEqual(listEvidence(directory), [evidence]);
});
