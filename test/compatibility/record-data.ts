import { copyFileSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { killAgent } from '../../src/orchestrator/daemon/state-files.ts';
import { SteppedClock } from '../fixtures/clock-step.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import type { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { writeBullmq } from './bullmq-scenario.ts';
import { writeAccess, writeExtensions, writeVolume } from './extension-scenario.ts';
import {
  importKey,
  importRevisions,
  type Round,
  trimJournal,
  writeEtcdAccess,
  writeJobRules,
  writeKeptVolume,
} from './level-13-scenario.ts';
import { writeLevel14 } from './level-14-scenario.ts';
import { writeLevel15 } from './level-15-scenario.ts';
import { writeLevel16 } from './level-16-scenario.ts';
import { writeLevel17 } from './level-17-scenario.ts';
import { writeLevel19 } from './level-19-scenario.ts';
import { createPattern } from './patterns.ts';
import {
  checkRecordedLog,
  openQuietConsumer,
  redateEntry,
  retentionSettings,
  suspendRules,
  waitForExpiry,
  waitForTrimOfRest,
  writeOldEntries,
} from './record-retention.ts';
import type { ReleaseFiles } from './release-files.ts';
import { type Exchange, listMetrics, RecordingClient, writeRound } from './scenario.ts';
import {
  createCluster,
  dataDirectory,
  probeRelease,
  readDatabase,
  runCommand,
  type Source,
  sources,
  startFrom,
} from './stored-data.ts';

/** Long enough for the agent, the leader's timers and `raft.db` to catch up. */
const settleMs = 3000;

/** Writes a data directory and a backup, and records what this build returns after opening them. */
export async function recordData(release: ReleaseFiles): Promise<void> {
  await withCluster(release, cluster => writeData(cluster, release));
  for (const source of sources) {
    // The second run is slower and has its clock set years ahead. Comparing the two runs reveals
    // which values depend on time.
    const first = await withCluster(release, cluster => observe(cluster, release, source, false));
    const second = await withCluster(release, cluster => observe(cluster, release, source, true));
    const patterns = first.exchanges.map((exchange, index) =>
      createPattern(exchange, second.exchanges[index], volatilePaths(exchange)),
    );
    release.writeJsonLines(`${source}-responses.jsonl`, patterns);
    if (source === 'backup') continue;
    release.writeLines('metrics.txt', first.metrics);
    release.writeJsonLines('database.jsonl', [first.database]);
  }
}

/**
 * Matches the response fields that may differ in later versions, such as error messages and the log
 * index and term of new writes.
 */
function volatilePaths({ request, status }: Exchange): RegExp {
  if (request === 'GET /v1/cluster') return /^\.body/;
  if (status >= 400) return /\.(title|detail|hint|msg|problem)$/;
  if (request.startsWith('POST /v3/')) return /(raft_term|cluster_id|member_id|body\.(TTL|token))$/;
  if (request === 'GET /v1/retention') return /(size_bytes|largest\.\d+\.prefix)$/;
  if (request.startsWith('GET /v1/consumers')) return /\.(stuck|age_ms)$/;
  if (/^GET \/v1\/(entries|batches)/.test(request)) return /(applied|commit)_index$/;
  return /(body\.term|index|remaining_?ms|in_?ms|left_?ms)$/i;
}

async function withCluster<Result>(
  release: ReleaseFiles,
  run: (cluster: TestCluster) => Promise<Result>,
) {
  const cleanups: (() => Promise<void>)[] = [];
  const owner = { teardown: (cleanup: () => Promise<void>) => cleanups.push(cleanup) };
  try {
    return await run(await createCluster(owner, release));
  } finally {
    for (const cleanup of cleanups) await cleanup();
  }
}

async function observe(
  cluster: TestCluster,
  release: ReleaseFiles,
  source: Source,
  isLate: boolean,
) {
  const shiftClock = 'data:text/javascript,const { now } = Date; Date.now = () => now() + 3e11';
  await startFrom(cluster, release, source, isLate ? ['--import', shiftClock] : []);
  if (isLate) await sleep(4 * settleMs);
  const exchanges = await probeRelease(cluster, release);
  const metrics = await listMetrics(cluster);
  await sleep(settleMs);
  return { exchanges, metrics, database: await readDatabase(cluster) };
}

async function writeData(cluster: TestCluster, release: ReleaseFiles): Promise<void> {
  const http = new RecordingClient(cluster);
  const config = join(cluster.folder, 'n0.json');
  const base = JSON.parse(readFileSync(config, 'utf8'));
  const [gatewayPort] = await freePorts(1);
  const workloads = {
    drivers: ['mock'],
    gatewayPort,
    allow: { images: ['web'] },
    labels: { disk: 'fast' },
  };
  const tokens = { admin: cluster.security.adminToken };
  const clock = new SteppedClock(join(cluster.folder, 'clock'));
  const runServer = async <Result>(settings: object, write: () => Promise<Result>) => {
    writeFileSync(config, JSON.stringify({ ...base, ...settings }));
    cluster.startServer('n0', clock.execArgv);
    await sleep(settleMs);
    await cluster.leader();
    const result = await write();
    await sleep(settleMs);
    cluster.signal('n0', 'SIGTERM');
    await cluster.waitForExit('n0');
    return result;
  };
  const writeAll = async (name: Round): Promise<void> => {
    await redateEntry(cluster, clock);
    Object.assign(tokens, await writeScenarios(cluster, name));
  };
  writeFileSync(join(cluster.folder, 'client.json'), JSON.stringify({ ...base, workloads }));
  cluster.startGateway();
  await runServer({}, () => writeOldEntries(http));
  const resumeRules = await runServer(
    { workloads, retention: retentionSettings.snapshot },
    async () => {
      await waitForExpiry(cluster, 1);
      await writeAll('snapshot');
      await openQuietConsumer(http, 'tail', 2);
      await http.send('POST /v1/snapshots', {});
      return await suspendRules(http);
    },
  );
  const limits = { historyMaxRevisions: 5000, jobsMaxBytes: 50_000_000 };
  await runServer({ workloads, limits, retention: retentionSettings.tail }, async () => {
    await waitForExpiry(cluster, 2);
    await resumeRules();
    await writeAll('tail');
  });
  // Run the server without an agent, so that the state of the services stops changing.
  killAgent(join(cluster.folder, 'data', 'services', 'n0'));
  await runServer({ retention: retentionSettings.groups }, async () => {
    await waitForTrimOfRest(cluster);
    // The replicas of a stopped server stay assigned for two minutes.
    const isLost = async () =>
      JSON.stringify(await http.send('GET /v1/nodes')).includes('"state":"lost"') ||
      sleep(1000, false);
    await until('the node to be lost', isLost, 180_000);
    await sleep(settleMs);
    // Within the repository, the command would keep its file out of git.
    const backup = join(cluster.folder, 'cluster.backup');
    await runCommand(cluster, 'backup', backup, '--token-file', cluster.security.tokenFile);
    copyFileSync(backup, release.path('cluster.backup'));
  });
  await checkRecordedLog(cluster);
  release.writeJsonLines('tokens.jsonl', [tokens]);
  const directory = dataDirectory(cluster);
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  const files = names.filter(name => statSync(join(directory, name)).isFile());
  release.packDataDirectory(directory, files);
}

/** Returns the access tokens that the round has created. */
async function writeScenarios(cluster: TestCluster, name: Round) {
  const http = new RecordingClient(cluster);
  await importKey(cluster, name);
  await trimJournal(http);
  await writeRound(http, name);
  await writeExtensions(cluster, name);
  const tokens = await writeAccess(http, name);
  await writeEtcdAccess(cluster, name);
  await writeJobRules(cluster, name);
  await writeBullmq(cluster, name);
  await writeLevel14(cluster, name);
  await writeLevel15(cluster, name);
  await writeLevel16(cluster, name);
  await writeLevel17(cluster, name);
  await writeLevel19(cluster, name);
  const revision = importRevisions[name] + 2;
  await http.send('POST /v1/kv/compact', { revision }, { 'content-type': 'application/json' });
  await writeTimedOperations(http, name);
  await writeVolume(http, name);
  await writeKeptVolume(http, name);
  await writeServices(http, name);
  return tokens;
}

/** Causes the operations that only a timer proposes: expiry, a schedule's run, a lock timeout. */
async function writeTimedOperations(http: RecordingClient, name: string): Promise<void> {
  const job = { queue: `${name}-timed`, payload: null };
  await http.send(`PUT /v1/kv/${name}/expired?ttl=1`, 'expired');
  await http.send('POST /v1/jobs', [{ ...job, ttlMs: 1000 }]);
  await http.send(`PUT /v1/schedules/${name}-fired`, { ...job, everyMs: 1000 });
  await http.attempt(`POST /v1/locks/${name}/acquire`, { holder: 'bob', ttl: 60, waitMs: 1800 });
  await http.send(`DELETE /v1/schedules/${name}-fired`);
  await http.send(`PATCH /v1/queues/${job.queue}`, { paused: true });
}

async function writeServices(http: RecordingClient, name: string): Promise<void> {
  const path = `/v1/deployments/${name}`;
  const deploy = async (deployment: string, image: string): Promise<void> => {
    const yaml = `ServiceType: Mock\nservices:\n  web:\n    image: ${image}\n`;
    const headers = { 'content-type': 'application/yaml' };
    await http.send(`POST /v1/deployments?name=${deployment}`, yaml, headers);
    await sleep(settleMs);
  };
  await deploy(name, 'web:1');
  await deploy(name, 'web:2');
  await http.send(`POST ${path}/rollback`);
  await http.send(`PATCH ${path}`, { services: { web: { replicas: 2 } } });
  await http.send(`POST ${path}/restart`, { service: 'web' });
  await deploy(`${name}-removed`, 'web:1');
  await http.send(`DELETE ${path}-removed`);
  // The migration is rejected in a one-node cluster, but its operation is still written to the log.
  await http.attempt(`POST ${path}/migrate`, { instance: 'unknown' });
  await http.send('POST /v1/nodes/n0/cordon');
  await http.send('POST /v1/nodes/n0/uncordon');
  await http.send('PATCH /v1/placement', { weights: { same: name.length } });
}
