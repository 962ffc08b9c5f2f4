import { mkdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import test, { type ExecutionContext } from 'ava';
import { createClient } from '../../src/sdk/client/create-client.ts';
import { runCli } from '../fixtures/cli-runner.ts';
import { findFilesWith } from '../fixtures/find-text.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

const secret = 'erase-me';
const machineSource = `
import { defineMachine } from '${pathToFileURL(resolve('dist/src/sdk/machine.js'))}';
export default defineMachine({
  name: 'notes',
  version: 1,
  initial: { note: null },
  commands: {
    swap(state, note) {
      const previous = state.note;
      state.note = note;
      return previous;
    },
  },
  queries: {},
});`;

const cli = (cluster: TestCluster, ...args: string[]) =>
  runCli(args, { env: { GOSSIP_RAFT_CONFIG: join(cluster.folder, 'client.json') } });
const findSecret = (cluster: TestCluster, text = secret) =>
  findFilesWith(join(cluster.folder, 'data'), text);
const swapNote = (cluster: TestCluster, note: string, key: string) =>
  cluster.send('POST', '/v1/machines/notes/commands/swap', `"${note}"`, { 'idempotency-key': key });

/** Stores the secret in a key, a job, the journal and a custom machine. */
async function storeSecret(t: ExecutionContext, cluster: TestCluster): Promise<void> {
  await until('the machine to be active', async () => {
    return (await swapNote(cluster, `${secret} note`, 'set')).status === 200;
  });
  await cluster.send('PUT', '/v1/kv/kept', 'keep-me');
  for (const key of ['a', 'b']) await cluster.send('PUT', `/v1/kv/${key}`, `${secret} ${key}`);
  const job = JSON.stringify({ id: 'mail', payload: `${secret} job` });
  t.is((await cluster.send('POST', '/v1/jobs', job)).status, 201);
  await cluster.put([{ text: `${secret} entry` }, { text: 'keep-me' }]);
}

/** Deletes the secret with requests whose recorded results contain it. */
async function deleteSecret(t: ExecutionContext, cluster: TestCluster): Promise<void> {
  const key = { 'idempotency-key': 'delete' };
  t.regex((await cluster.send('DELETE', '/v1/kv/a?prev=true', undefined, key)).body, /erase-me/);
  const client = createClient({ endpoints: [cluster.url] });
  const success = [{ op: 'get', key: 'b' } as const, { op: 'delete', key: 'b' } as const];
  await client.transaction({ success }).finally(() => client.close());
  t.is((await cluster.send('POST', '/v1/jobs/mail/remove')).status, 200);
  t.regex((await swapNote(cluster, 'empty', 'clear')).body, /erase-me/);
  t.is((await cli(cluster, 'trim', '--before', '2')).code, 0);
}

test('snapshot --erase removes deleted data from every file, and names a server that is down', async t => {
  const cluster = await TestCluster.create(t, { hasTextRecords: true, hasDatabase: true });
  const machinePath = join(cluster.folder, 'notes.mjs');
  writeFileSync(machinePath, machineSource);
  for (const id of cluster.ids) cluster.extraFlags.set(id, ['--machine', machinePath]);
  for (const id of cluster.ids) cluster.startServer(id);
  cluster.startGateway();
  const leader = await cluster.leader();
  const absent = leader === 'n2' ? 'n1' : 'n2';
  await storeSecret(t, cluster);
  await until('raft.db to hold the job', () =>
    findSecret(cluster, `${secret} job`).some(path => path.startsWith(`${absent}/raft.db`)),
  );
  t.regex((await cli(cluster, 'snapshot')).stdout, /^(n\d took a snapshot in \d+ ms\n){3}done/);
  for (const kind of [/\.snap(shot)?$/, /\.jrn$/, /logs\.txt$/, /dump\.txt$/])
    t.true(findSecret(cluster).filter(path => kind.test(path)).length >= 3, String(kind));

  await cluster.kill(absent);
  const copies = [
    'n0/diverged-0000000000000007/memory/snapshot-0000000000000007.snap',
    'n0/damaged-2026-01-01T00-00-00.000Z/log-0000000000000001.wal',
    'n0/before-recovery-2026-01-01T00-00-00.000Z/raft.db',
    ...['logs.1', 'logs.diverged', 'logs.before.2', 'dump.1'].map(n => `logs_node_0/${n}.txt`),
  ];
  const plant = (path: string, text: string): void => {
    mkdirSync(join(cluster.folder, 'data', path, '..'), { recursive: true });
    writeFileSync(join(cluster.folder, 'data', path), text);
  };
  for (const path of copies) plant(path, secret);
  plant('n0/damaged-notes/mine.txt', 'not-the-servers');
  await deleteSecret(t, cluster);
  const partial = await cli(cluster, 'snapshot', '--erase');
  t.is(partial.code, 1);
  t.regex(partial.stderr, new RegExp(`deleted data may remain on ${absent} \\(.*; done on n0, n`));
  const holders = new Set(findSecret(cluster).map(path => /\d/.exec(path)?.[0]));
  t.deepEqual([...holders], [absent.slice(1)]);
  t.is((await cluster.send('POST', '/v1/snapshots')).status, 504);

  cluster.startServer(absent);
  await cluster.waitForHealth('GREEN');
  const complete = await runCli(['snapshot', '--erase', '--json', '--url', cluster.url]);
  t.like(JSON.parse(complete.stdout), { erased: true, servers: cluster.ids.map(id => ({ id })) });
  t.deepEqual(findSecret(cluster), []);
  t.is(findSecret(cluster, 'not-the-servers').length, 1);

  const retry = await swapNote(cluster, 'another note', 'clear');
  t.is(retry.status, 422, 'the idempotency key is still recorded');
  t.like(JSON.parse((await swapNote(cluster, 'empty', 'clear')).body), { outcome: 'unknown' });
  await cluster.send('PUT', '/v1/kv/later', 'written-later');
  await until('the mirrors to resume', () => {
    const paths = findSecret(cluster, 'written-later');
    return ['n0/raft.db', 'logs_node_0/logs.txt'].every(name => paths.join().includes(name));
  });
  await cluster.kill(...cluster.ids);
  for (const id of cluster.ids) cluster.startServer(id);
  await until('the kept key', async () => {
    return (await cluster.send('GET', '/v1/kv/kept')).body === 'keep-me';
  });
  t.like(await cluster.entries(undefined, 1, true), [{ seq: 2, data: { text: 'keep-me' } }]);
  t.deepEqual(findSecret(cluster), []);
});

test('trim removes entries from the log of every server, including one that was down', async t => {
  const cluster = await TestCluster.start(t);
  const absent = (await cluster.leader()) === 'n2' ? 'n1' : 'n2';
  await cluster.put([{ text: secret }, { text: 'keep-me' }]);
  await until('every server to store the entry', () => findSecret(cluster).length === 3);
  await cluster.kill(absent);
  await until('the trim', async () => (await cli(cluster, 'trim', '--before', '2')).code === 0);
  await until('the running servers to delete it', () => findSecret(cluster).length === 1);
  cluster.startServer(absent);
  await until('the restarted server to delete it', () => findSecret(cluster).length === 0, 90_000);
  for (const entries of await cluster.entriesPerServer(1, true))
    t.like(entries, [{ seq: 2, data: { text: 'keep-me' } }]);
});
