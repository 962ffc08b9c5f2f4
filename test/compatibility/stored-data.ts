import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { promisify } from 'node:util';
import { freePorts } from '../fixtures/free-ports.ts';
import type { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { probeExtensions, toExtensionFlags } from './extension-scenario.ts';
import { probeLevel13 } from './level-13-scenario.ts';
import { probeLevel14 } from './level-14-scenario.ts';
import { probeLevel15 } from './level-15-scenario.ts';
import { probeLevel16 } from './level-16-scenario.ts';
import { probeLevel17, waitForGroupSizes } from './level-17-scenario.ts';
import { probeLevel18 } from './level-18-scenario.ts';
import { probeLevel19 } from './level-19-scenario.ts';
import { programPath, type ReleaseFiles } from './release-files.ts';
import { type Exchange, probe } from './scenario.ts';

export const sources = ['data-directory', 'backup'] as const;
export type Source = (typeof sources)[number];

export const dataDirectory = (cluster: TestCluster): string => join(cluster.folder, 'data', 'n0');

export async function runCommand(cluster: TestCluster, ...words: string[]): Promise<string> {
  const config = join(cluster.folder, 'n0.json');
  const args = [programPath, ...words, '--config', config];
  return (await promisify(execFile)(process.execPath, args)).stdout;
}

/** Prepares a one-server cluster of the kind on which the release's data is recorded. */
export async function createCluster(
  scope: Pick<TeardownScope, 'teardown'>,
  release: ReleaseFiles,
): Promise<TestCluster> {
  const cluster = await TestCluster.create(scope, { count: 1, hasDatabase: true });
  if (!release.hasExtensions) return cluster;
  await cluster.setSecurityMode('require');
  const [etcdPort = 0] = await freePorts(1);
  cluster.extraFlags.set('n0', toExtensionFlags(etcdPort));
  return cluster;
}

/** Starts a server and its gateway from a release's data, and returns the output of a restore. */
export async function startFrom(
  cluster: TestCluster,
  release: ReleaseFiles,
  source: Source,
  nodeFlags: readonly string[] = [],
): Promise<string> {
  let output = '';
  if (source === 'backup')
    output = await runCommand(cluster, 'restore', release.path('cluster.backup'));
  else release.unpackDataDirectory(dataDirectory(cluster));
  if (release.hasExtensions) cluster.security.adminToken = release.readTokens()['admin'] ?? '';
  cluster.startServer('n0', nodeFlags);
  cluster.startGateway();
  await cluster.leader().catch(cause => {
    throw new Error(`the server did not start:\n${cluster.output('n0')}`, { cause });
  });
  return output;
}

/** Reads all of a release's data, and writes on top of it. */
export async function probeRelease(
  cluster: TestCluster,
  release: ReleaseFiles,
): Promise<Exchange[]> {
  if (release.featureLevel >= 17) await waitForGroupSizes(cluster);
  const exchanges = await probe(cluster);
  if (release.hasExtensions)
    exchanges.push(...(await probeExtensions(cluster, release.readTokens())));
  if (release.featureLevel >= 13) exchanges.push(...(await probeLevel13(cluster)));
  if (release.featureLevel >= 14) exchanges.push(...(await probeLevel14(cluster)));
  if (release.featureLevel >= 15) exchanges.push(...(await probeLevel15(cluster)));
  if (release.featureLevel >= 16) exchanges.push(...(await probeLevel16(cluster)));
  if (release.featureLevel >= 17) exchanges.push(...(await probeLevel17(cluster)));
  if (release.featureLevel >= 18) exchanges.push(...(await probeLevel18(cluster)));
  if (release.featureLevel >= 19) exchanges.push(...(await probeLevel19(cluster)));
  return exchanges;
}

/** Reads the columns of every table in `raft.db`, and its jobs and queues. */
export async function readDatabase(cluster: TestCluster): Promise<object> {
  const database = new DatabaseSync(join(dataDirectory(cluster), 'raft.db'), {
    readOnly: true,
    returnArrays: true,
  });
  try {
    const select = (sql: string) => database.prepare(sql).all() as unknown as [string, string][];
    const columns = select(
      "SELECT t.name || '.' || c.name, c.type FROM sqlite_schema t, pragma_table_info(t.name) c",
    );
    return {
      columns: Object.fromEntries(columns),
      jobs: select(
        'SELECT id, queue, type, state, payload, result, error FROM jobs ORDER BY number',
      ),
      queues: select('SELECT name, paused FROM queues ORDER BY name'),
    };
  } finally {
    database.close();
  }
}
