import { randomInt } from 'node:crypto';
import { join, resolve } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import type { ExecutionContext } from 'ava';
import { S3Store } from '../../../src/backup/stores/s3-store.ts';
import { Catalog } from '../../../src/backup/target/catalog.ts';
import { ObjectWriter } from '../../../src/backup/target/objects.ts';
import { storeBase } from '../../../src/backup/write/store-base.ts';
import { inspectDirectory } from '../../../src/cli/backup/inspect-directory.ts';
import { openSource } from '../../../src/cli/backup/open-source.ts';
import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import type { Entry } from '../../../src/consensus/state/types.ts';
import { getJournal, readLogEntries } from '../../../src/host/journal/journal-reader.ts';
import {
  applyEntry,
  createReplicatedState,
} from '../../../src/machines/runtime/replicated-state.ts';
import { createClient } from '../../../src/sdk/client.ts';
import { Queue, Worker } from '../../../src/sdk/jobs/index.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import { nodeFileSystem } from '../../../src/storage/fs/file-system.ts';
import { readBackup } from '../../../src/storage/snapshot/backup-file.ts';
import { computeHash, loadItems } from '../../backup/harness.ts';
import ledger from '../../compatibility/ledger-machine.ts';
import { startBackup } from '../../fixtures/backup-process.ts';
import { runCli } from '../../fixtures/cli-runner.ts';
import { missingProgram, testUnless } from '../../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../../fixtures/release-build.ts';
import { Seaweed } from '../../fixtures/seaweed.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';

const target = 's3://bucket/prod/';
const pointCount = 20;
const lossMaxMs = 10_000;

/** Uses the journal, keys, leases, locks, jobs and a custom machine until it is stopped. */
function startWorkload(t: ExecutionContext, { url }: TestCluster) {
  const client = createClient({ endpoints: [url], timeoutMs: 60_000 });
  const queue = new Queue(client, 'work');
  const worker = new Worker(client, 'work', () => 1).on('error', () => undefined);
  const journal: { readonly round: number }[] = [];
  const steps = [
    (round: number) => client.log.append([{ round }]).then(() => journal.push({ round })),
    () => client.kv.increment('counter'),
    (round: number) => client.kv.text().put(`leased/${round}`, 'x', { ttlMs: 2000 }),
    (round: number) => client.lock(`lock-${round}`, () => wait(5), { ttlMs: 60_000 }),
    (round: number) => queue.add('job', { round }),
    () => client.machine(ledger).commands.add({ account: 'a', amount: 1 }),
  ];
  let isStopped = false;
  const loops = steps.map(async step => {
    for (let round = 0; !isStopped; round += 1) await Promise.all([step(round), wait(50)]);
  });
  const running = t.notThrowsAsync(Promise.all(loops));
  const stop = async (): Promise<void> => {
    isStopped = true;
    await running;
    await worker.close({ graceMs: 0 });
    await client.close();
  };
  t.teardown(stop);
  return { journal, stop };
}

/** Upgrades the cluster and injects the faults. Returns the backup process that still runs. */
async function runFaults(t: ExecutionContext, cluster: TestCluster, seaweed: Seaweed) {
  const store = new S3Store(target, seaweed.env);
  const follow = () => {
    const started = startBackup([target, '--follow', '--url', cluster.url], seaweed.env);
    t.teardown(() => void started.stop('SIGKILL'));
    return started;
  };
  const catchUp = async (): Promise<void> => {
    const write = () => cluster.send('PUT', '/v1/kv/marker', 'x');
    const index = await until(
      'a write',
      async () => Number((await write()).headers.get('x-raft-index')) || undefined,
      90_000,
    );
    const hasIndex = async () => ((await Catalog.readAll(store))[0]?.lastIndex ?? 0) > index;
    await until(`the backup of entry ${index}`, hasIndex, 90_000);
  };
  const restart = async (id: string): Promise<void> => {
    await cluster.kill(id);
    cluster.startServer(id);
    await until(
      `${id} to return`,
      async () => (await cluster.get(`/v1/entries?limit=1&server=${id}`)).status === 200,
    );
    await catchUp();
  };
  let backup = follow();
  await backup.waitFor(/following/);
  await cluster.kill('client');
  cluster.startGateway();
  const oldLeader = await cluster.leader();
  for (const id of [...cluster.ids.filter(id => id !== oldLeader), oldLeader]) await restart(id);
  await until(
    'the new feature level',
    async () =>
      (await cluster.view()).members.every(
        member => member.command_level === supportedFeatureLevel,
      ),
    120_000,
  );
  await storeExtraBase(cluster, store);
  const second = follow();
  for (let round = 0; round < 2; round += 1) {
    await backup.stop('SIGKILL');
    backup = follow();
    await restart(await cluster.leader());
  }
  await second.stop('SIGKILL');
  await backup.waitFor(/following/);
  await seaweed.kill();
  await backup.waitFor(/cannot upload/);
  await seaweed.start();
  await catchUp();
  // End just before an upload, when most is at risk.
  await wait(4000);
  return backup;
}

/** A second base would otherwise follow only after a day. */
async function storeExtraBase(cluster: TestCluster, store: S3Store): Promise<void> {
  const source = await openSource({ url: cluster.url, config: '' });
  const { clusterId } = await source.readLog();
  const [writer, catalog] = [
    new ObjectWriter(store, clusterId),
    await Catalog.read(store, `${clusterId}/`),
  ];
  const { signal } = new AbortController();
  await storeBase({
    source,
    writer,
    catalog,
    unusableKeys: new Set(),
    unprovenSeq: undefined,
    checkedSeq: 0,
    signal,
    onStart: () => undefined,
  });
}

async function readServerLog(directory: string): Promise<Entry[]> {
  const { sources, position } = await inspectDirectory(directory);
  const entries: Entry[] = [];
  for await (const entry of readLogEntries(sources, 1, position.index)) entries.push(entry);
  return entries;
}

async function startOldCluster(t: ExecutionContext): Promise<TestCluster> {
  const { main } = buildRelease('0.10.0');
  // A dozen processes start at once, which must not cause elections on a small machine.
  const cluster = await TestCluster.create(t, { timing: 'wan' });
  for (const id of cluster.ids) {
    cluster.extraFlags.set(id, ['--machine', resolve('dist/test/compatibility/ledger-machine.js')]);
    cluster.startServer(id, [], main);
  }
  cluster.startGateway(main);
  t.teardown(() => {
    if (!t.passed)
      for (const id of [...cluster.ids, 'client']) t.log(cluster.output(id).slice(-2000));
  });
  await cluster.leader();
  await until(
    'the machine',
    async () => (await cluster.get('/v1/machines/ledger/queries/read')).status === 200,
  );
  return cluster;
}

testUnless(missingProgram('weed') ?? missingRelease('0.10.0'))(
  'after an upgrade, kills and an outage of the store, random points restore exactly',
  async t => {
    t.timeout(15 * 60_000);
    const seaweed = await Seaweed.create(t);
    const cluster = await startOldCluster(t);
    const workload = startWorkload(t, cluster);
    const backup = await runFaults(t, cluster, seaweed);
    const leader = await cluster.leader();
    const endedAtMs = Date.now();
    await backup.stop('SIGKILL');
    await workload.stop();
    await cluster.kill(...cluster.ids, 'client');
    const log = await readServerLog(join(cluster.folder, 'data', leader));
    for (const id of cluster.ids) cluster.wipe(id);

    const restore = async (...flags: string[]) => {
      const args = ['restore', target, '--json', '--config', 'client.json', ...flags];
      const result = await runCli(args, { env: seaweed.env, cwd: cluster.folder });
      t.is(result.code, 0, result.stdout + result.stderr);
      return { ...JSON.parse(result.stdout), notices: result.stderr };
    };
    const { ranges } = await restore('--dry-run');
    t.is(ranges.length, 1);
    const [{ first_index: first, last_index: last, to }] = ranges;
    t.log(`entries ${first} to ${last} are stored, and ${endedAtMs - Date.parse(to)} ms are lost`);
    t.true(endedAtMs - Date.parse(to) <= lossMaxMs);

    const random = new Random(randomInt(2 ** 31));
    for (let number = 0; number < pointCount; number += 1) {
      const { index, wallMs } = log[first - 1 + random.below(last - first)] as Entry;
      const isByTime = number % 2 === 0 && wallMs > 0;
      const flags = isByTime ? ['--at', new Date(wallMs).toISOString()] : ['--index', `${index}`];
      const expected = createReplicatedState();
      for (const entry of log.slice(0, last)) {
        if (isByTime ? entry.wallMs > wallMs : entry.index > index) break;
        applyEntry(expected, entry);
      }
      const { file } = await restore(...flags, '--out', `${number}.backup`);
      const { state, journal } = await loadItems({ items: readBackup(nodeFileSystem, file) });
      t.is(computeHash(state), computeHash(expected), flags.join(' '));
      t.deepEqual(journal, workload.journal.slice(0, getJournal(expected).lastSeq));
    }

    const { last_seq: lastSeq, index, notices } = await restore();
    t.is(index, last);
    t.regex(notices, /the state hash equals/);
    for (const id of cluster.ids) cluster.startServer(id);
    cluster.startGateway();
    await cluster.leader();
    t.deepEqual(
      (await cluster.entries()).map(({ data }) => data),
      workload.journal.slice(0, lastSeq),
    );
  },
);
