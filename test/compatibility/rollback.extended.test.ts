import { readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { supportedFeatureLevel } from '../../src/common/feature-levels.ts';
import { Queue, Worker } from '../../src/sdk/jobs/index.ts';
import { isSnapshotName } from '../../src/storage/snapshot/snapshot-file.ts';
import { runCli } from '../fixtures/cli-runner.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { testUnless } from '../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../fixtures/release-build.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { writeBullmq } from './bullmq-scenario.ts';
import { toExtensionFlags, writeExtensions } from './extension-scenario.ts';
import { writeJobRules } from './level-13-scenario.ts';
import { previousRelease, releases } from './release-table.ts';
import { RecordingClient, writeRound } from './scenario.ts';

const releaseLevel = releases[previousRelease].featureLevel;
/** Until this version adds a level, a hold changes nothing and nothing reports it. */
const hasNewLevel = supportedFeatureLevel > releaseLevel;
const readLedger = '/v1/machines/ledger/queries/read';

testUnless(missingRelease(previousRelease))(
  `an upgrade from ${previousRelease} that holds the feature level can be rolled back, and ends when the last hold is lifted`,
  async t => {
    const { main } = buildRelease(previousRelease);
    const cluster = await TestCluster.create(t, { limits: { snapshotIntervalBytes: 20_000 } });
    const envFile = join(cluster.folder, '.env');
    const hold = (level: number) => writeFileSync(envFile, `GOSSIP_RAFT_FEATURE_LEVEL=${level}\n`);
    for (const id of cluster.ids) {
      const [etcdPort = 0] = await freePorts(1);
      cluster.extraFlags.set(id, toExtensionFlags(etcdPort));
      cluster.startServer(id, [], main);
    }
    cluster.startGateway(main);
    await cluster.waitForHealth('GREEN');
    const http = new RecordingClient(cluster);
    await until('the machine', async () => (await cluster.get(readLedger)).status === 200);
    const writeAll = async (round: string): Promise<void> => {
      await writeRound(http, round);
      await writeExtensions(cluster, round);
      await writeJobRules(cluster, round);
      await writeBullmq(cluster, round);
    };
    const restart = async (id: string, program?: string): Promise<void> => {
      cluster.signal(id, 'SIGTERM');
      t.is(await cluster.waitForExit(id), 0, cluster.output(id));
      if (id === 'client') cluster.startGateway(program);
      else cluster.startServer(id, [], program);
      await cluster.waitForHealth('GREEN');
    };
    const listLevels = async () =>
      (await cluster.view()).members.map(member => member.command_level);
    const heldLevels = cluster.ids.map(() => releaseLevel);
    await writeAll('before');

    hold(releaseLevel);
    for (const id of [...cluster.ids, 'client']) await restart(id);
    await writeAll('held');
    await processJob(cluster);
    await takeSnapshots(cluster);
    await writeAll('after-snapshot');
    t.deepEqual(await listLevels(), heldLevels);
    const config = ['--config', join(cluster.folder, 'client.json')];
    if (hasNewLevel) {
      const [status, doctor] = [
        await runCli(['status', ...config]),
        await runCli(['doctor', ...config]),
      ];
      t.regex(status.stdout, new RegExp(`GREEN.*held at level ${releaseLevel} by n0, n1, n2`, 's'));
      t.regex(doctor.stdout, new RegExp(`n1 holds the feature level at ${releaseLevel}`));
    }
    const expected = await readAll(cluster, 'n0');
    t.is(expected.notes.length, 3);

    for (const id of ['client', ...cluster.ids]) await restart(id, main);
    for (const id of cluster.ids) t.deepEqual(await readAll(cluster, id), expected);
    await writeAll('rolled-back');

    // One member's hold is enough.
    await restart('n0');
    rmSync(envFile);
    for (const id of ['n1', 'n2', 'client']) await restart(id);
    await until('n1 to lead', async () => {
      await http.attempt('POST /v1/leader/transfer', { to: 'n1' });
      return (await cluster.leader()) === 'n1';
    });
    await writeAll('one-hold');
    t.deepEqual(await listLevels(), heldLevels);
    await restart('n0');
    await until('the new level', async () =>
      (await listLevels()).every(level => level === supportedFeatureLevel),
    );

    if (!hasNewLevel) return;
    // A hold that comes too late is reported, and the server keeps its part in the cluster.
    hold(releaseLevel);
    await restart('n2');
    await until('the report', async () =>
      (await cluster.view()).conditions.some(({ code }) => code === 'featureLevelPassed'),
    );
    t.is((await runCli(['member', 'remove', 'n0', ...config])).code, 0);
  },
);

/** Uses the current SDK, whose requests may differ from those of the release. */
async function processJob(cluster: TestCluster): Promise<void> {
  const queue = new Queue(cluster.url, 'current-sdk');
  await queue.add('work', 1);
  const worker = new Worker(cluster.url, queue.name, () => 1);
  try {
    await until('the job', async () => (await queue.counts()).done === 1);
  } finally {
    await worker.close();
  }
}

/** Writes until every server has saved a snapshot. */
async function takeSnapshots(cluster: TestCluster): Promise<void> {
  const startMs = Date.now();
  const hasNewSnapshot = (id: string): boolean => {
    const directory = join(cluster.folder, 'data', id);
    // The server deletes a snapshot once it has a newer one.
    const getTimeMs = (name: string): number =>
      statSync(join(directory, name), { throwIfNoEntry: false })?.mtimeMs ?? 0;
    return readdirSync(directory).some(name => isSnapshotName(name) && getTimeMs(name) > startMs);
  };
  await until('the snapshots', async () => {
    await cluster.send('PUT', '/v1/kv/filler', 'x'.repeat(20_000));
    return cluster.ids.every(hasNewSnapshot);
  });
}

async function readAll(cluster: TestCluster, server: string) {
  const { commit_index: index } = await cluster.view();
  const query = `consistency=local&server=${server}&minIndex=${index}`;
  type Rows = Record<string, unknown>[];
  const { keys } = (await cluster.get<{ keys: Rows }>(`/v1/kv?${query}&limit=1000`)).body;
  const { jobs } = (await cluster.get<{ jobs: Rows }>(`/v1/jobs?${query}&limit=1000`)).body;
  const ledger = await cluster.get<{ result: { notes: string[] } }>(`${readLedger}?${query}`);
  return {
    keys: keys.map(({ key, value, version, lease }) => [key, value, version, lease]),
    jobs: jobs.map(({ id, state, attempt }) => [id, state, attempt]),
    notes: ledger.body.result.notes,
    entries: (await cluster.entries(server)).map(({ seq, term, data }) => [seq, term, data]),
  };
}
