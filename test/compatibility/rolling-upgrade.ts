import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import type { ExecutionContext } from 'ava';
import { supportedFeatureLevel } from '../../src/common/feature-levels.ts';
import * as currentSdk from '../../src/sdk/client.ts';
import { Queue, Worker } from '../../src/sdk/jobs/index.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { testUnless } from '../fixtures/prerequisites.ts';
import { buildRelease, missingRelease } from '../fixtures/release-build.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { Writers } from '../fixtures/writers.ts';
import { openClient, transports } from '../sdk/client/conformance.ts';
import { startOrderedAppends } from '../sdk/client/ordered-appends.ts';
import { runCli } from '../security/run-cli.ts';
import { bullmqJobCount, writeBullmq } from './bullmq-scenario.ts';
import { toExtensionFlags, writeExtensions } from './extension-scenario.ts';
import ledgerMachine from './ledger-machine.ts';
import { ruleJobIds, writeJobRules } from './level-13-scenario.ts';
import { type Release, releases } from './release-table.ts';
import { RecordingClient, writeRound } from './scenario.ts';

const backlogSize = 50;
const slowPauseMs = 500;
const readLedger = 'GET /v1/machines/ledger/queries/read';

/** At full speed, the clients saturate two cores, which makes the scenario's own writes slow. */
class Pace {
  #pauseMs = 0;

  /** A client awaits this between two calls. */
  readonly pause = async (): Promise<void> => {
    if (this.#pauseMs > 0) await wait(this.#pauseMs);
  };

  /** Slows the clients down during the action, and returns when they are at full speed again. */
  async slowDuring(action: () => Promise<unknown>): Promise<void> {
    this.#pauseMs = slowPauseMs;
    await action();
    this.#pauseMs = 0;
    await wait(slowPauseMs);
  }
}

/** Increments a key and reads it back in a loop. The SDK hides leader changes: no call may fail. */
function startCounter(
  t: ExecutionContext,
  cluster: TestCluster,
  sdk: typeof currentSdk,
  key: string,
  pace: Pace,
) {
  const client = sdk.connect({ config: join(cluster.folder, 'client.json') });
  const keys = new sdk.TextKeys(client, { timeoutMs: 10_000 });
  let count = 0;
  let isStopped = false;
  const workload = t.notThrowsAsync(async () => {
    while (!isStopped && cluster.isRunning) {
      await keys.add(key, 1);
      count += 1;
      const value = await keys.get(key);
      if (value !== String(count)) throw new Error(`${key} is ${value} after ${count} increments`);
      await pace.pause();
    }
  });
  const stop = async (): Promise<void> => {
    isStopped = true;
    await workload;
  };
  t.teardown(() => client.close());
  return { count: () => count, stop };
}

/** Adds 1 to one account from several loops. Each call must succeed, and take effect once. */
function startDeposits(t: ExecutionContext, cluster: TestCluster, pace: Pace) {
  const client = currentSdk.createClient({ endpoints: [cluster.url], timeoutMs: 30_000 });
  const { commands, queries } = client.machine(ledgerMachine);
  const balances = new Set<number>();
  let count = 0;
  let isStopped = false;
  const loops = Array.from({ length: 4 }, async () => {
    while (!isStopped && cluster.isRunning) {
      balances.add(await commands.add({ account: 'load', amount: 1 }));
      count += 1;
      await pace.pause();
    }
  });
  const workload = t.notThrowsAsync(Promise.all(loops));
  const stop = async (): Promise<void> => {
    isStopped = true;
    await workload;
    t.deepEqual([balances.size, (await queries.read()).balances['load']], [count, count]);
  };
  t.teardown(() => client.close());
  return { count: () => count, stop };
}

/** Appends concurrently over both transports, if the release has streams. */
const startAppends = (t: ExecutionContext, cluster: TestCluster, level: number, pace: Pace) =>
  (level >= 15 ? transports : []).map(transport => {
    const client = openClient(cluster, transport);
    t.teardown(() => client.close());
    return startOrderedAppends(client, transport, () => wait(200).then(pace.pause));
  });

/** Checks that the cluster refuses to add a non-voter, with a message that matches `message`. */
async function expectNoNonVoters(t: ExecutionContext, cluster: TestCluster, message: RegExp) {
  const [port] = await freePorts(1);
  const line = `member add n3 localhost:${port} --non-voter --no-wait --config client.json`;
  await t.throwsAsync(runCli(cluster.folder, line), { message });
}

/** Processes a backlog with a current, prefetching worker over gRPC, and another over HTTP. */
async function processJobs(t: ExecutionContext, cluster: TestCluster): Promise<void> {
  const client = currentSdk.connect({ config: join(cluster.folder, 'client.json') });
  t.teardown(() => client.close());
  const errors: Error[] = [];
  const jobs = Array.from({ length: backlogSize }, (_, data) => ({ type: 'work', data }));
  const drain = async (connection: typeof client | string, index: number): Promise<void> => {
    const queue = new Queue(connection, `current-worker-${index}`);
    await queue.addBulk(jobs);
    const worker = new Worker(connection, queue.name, () => 1, { concurrency: 2, prefetch: 8 });
    worker.on('error', error => errors.push(error));
    t.teardown(() => worker.close({ graceMs: 0 }));
    await until('the jobs', async () => (await queue.counts()).done === backlogSize);
    await worker.close();
  };
  await Promise.all([client, cluster.url].map(drain));
  t.deepEqual(errors, []);
}

/** Declares the test that upgrades a cluster of a release to the current build. */
export function testRollingUpgrade(version: Release): void {
  testUnless(missingRelease(version))(
    `a rolling upgrade from ${version} under load stays available and loses no acknowledged write`,
    t => upgradeFrom(t, version),
  );
}

async function upgradeFrom(t: ExecutionContext, version: Release): Promise<void> {
  const level = releases[version].featureLevel;
  // A release with extensions also runs a custom machine, the etcd API and a non-voter, n3.
  const hasExtensions = level >= 8;
  const hasBullmq = level >= 13;
  const { main } = buildRelease(version);
  const releasedSdk = await import(new URL('client.js', pathToFileURL(main)).href);
  const limits = { snapshotIntervalBytes: 20_000 };
  const cluster = await TestCluster.create(t, {
    timing: 'default',
    limits,
    ...(hasExtensions && { count: 4, nonVoters: 1 }),
  });
  for (const id of hasExtensions ? cluster.ids : []) {
    const [etcdPort = 0] = await freePorts(1);
    cluster.extraFlags.set(id, toExtensionFlags(etcdPort));
  }
  for (const id of cluster.ids) cluster.startServer(id, [], main);
  cluster.startGateway(main);
  await cluster.waitForHealth('GREEN');
  const http = new RecordingClient(cluster);
  const hasLevel = async (expected: number): Promise<boolean> =>
    (await cluster.view()).members.every(member => member.command_level === expected);
  await until("the release's feature level", () => hasLevel(level));
  const writeAll = async (round: string): Promise<void> => {
    await writeRound(http, round);
    if (hasExtensions) await writeExtensions(cluster, round);
    if (!hasBullmq) return;
    await writeJobRules(cluster, round);
    await writeBullmq(cluster, round);
  };
  if (hasExtensions) {
    await until(
      'the machine is active',
      async () => (await http.attempt(readLedger)).status === 200,
    );
  }
  await writeAll('before');
  await processJobs(t, cluster);

  const pace = new Pace();
  const writers = new Writers(cluster, 2, pace.pause);
  const counters = [
    startCounter(t, cluster, releasedSdk, 'released-sdk', pace),
    startCounter(t, cluster, currentSdk, 'current-sdk', pace),
  ];
  const clients = [...counters, ...(hasExtensions ? [startDeposits(t, cluster, pace)] : [])];
  clients.push(...startAppends(t, cluster, level, pace));
  // Require every client to make progress after each upgrade step. Otherwise the next step could
  // end an outage and hide it.
  const expectProgress = async (state: string): Promise<void> => {
    const counts = () => [writers.ackedCount, ...clients.map(({ count }) => count())];
    const countsBefore = counts();
    await until(`progress of all clients while ${state}`, () =>
      counts().every((count, index) => count >= (countsBefore[index] ?? 0) + 5),
    );
  };
  const stop = async (id: string): Promise<void> => {
    cluster.signal(id, 'SIGTERM');
    t.is(await cluster.waitForExit(id), 0, cluster.output(id));
  };
  const restart = async (id: string, program?: string): Promise<void> => {
    await stop(id);
    await expectProgress(`${id} is down`);
    cluster.startServer(id, [], program);
    await cluster.waitForHealth('GREEN');
    await expectProgress(`${id} is back`);
  };
  const lead = async (id: string, round: string): Promise<void> => {
    await until(`${id} leads`, async () => {
      await http.attempt('POST /v1/leader/transfer', { to: id });
      return (await cluster.leader()) === id;
    });
    await expectProgress(`${id} leads`);
    await pace.slowDuring(() => writeAll(round));
  };

  await restart('n0');
  await lead('n0', 'new-leader');
  if (!hasExtensions) await expectNoNonVoters(t, cluster, /upgrade n1, .*upgrade n2, /);
  // Until the last server is upgraded, a downgrade must work: the release can still read the data
  // that the new build wrote.
  await restart('n0', main);
  await restart('n0');
  await restart('n1');
  await lead('n2', 'old-leader');
  if (hasExtensions) await restart('n3');
  else await expectNoNonVoters(t, cluster, /upgrade n2/);
  t.true(await hasLevel(level));
  await restart('n2');
  // The level stays the same if the current build has added none since the release.
  await until('the new feature level', () => hasLevel(supportedFeatureLevel));
  await pace.slowDuring(() => writeAll('old-gateway'));

  await writers.stop();
  await stop('client');
  cluster.startGateway();
  await cluster.leader();
  await pace.slowDuring(() => writeAll('after'));
  for (const client of clients) await client.stop();

  await writers.check(t);
  const { commit_index: index } = await cluster.view();
  const readAt = async (server: string) => {
    const query = `consistency=local&server=${server}&minIndex=${index}`;
    const { keys } = await http.send<{ keys: Record<string, unknown>[] }>(
      `GET /v1/kv?${query}&limit=1000`,
    );
    const { jobs } = await http.send<{ jobs: Record<string, unknown>[] }>(
      `GET /v1/jobs?${query}&limit=1000`,
    );
    const ledger = hasExtensions
      ? await http.send<{ result: { notes: string[] } }>(`${readLedger}?${query}`)
      : undefined;
    return {
      ledger: ledger?.result,
      keys: keys.map(({ key, value, version, lease }) => [key, value, version, lease]),
      jobs: jobs.map(({ id, state, attempt }) => [id, state, attempt]),
    };
  };
  const [first, ...others] = await Promise.all(cluster.ids.map(readAt));
  // Each of the five rounds leaves 6 keys and 11 jobs, and its extensions 2 more of each.
  const extra = hasExtensions ? 2 : 0;
  t.is(first?.ledger?.notes.length, hasExtensions ? 5 : undefined);
  t.is(first?.keys.length, 5 * (6 + extra) + counters.length);
  const laterJobs = hasBullmq ? ruleJobIds.length + bullmqJobCount : 0;
  t.is(first?.jobs.length, 5 * (11 + extra + laterJobs) + 2 * backlogSize);
  for (const other of others) t.deepEqual(other, first);
}
