import { execFile } from 'node:child_process';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { createPattern } from './patterns.ts';
import { programPath, type ReleaseFiles } from './release-files.ts';
import { type Exchange, RecordingClient, writeRound } from './scenario.ts';

/* A small continuous backup of a release, with the data directory of the cluster that it follows. */

export const archiveName = 'continuous-backup.json.gz';
export const pointsName = 'continuous-backup-responses.jsonl';

/** A log index of the target, and the patterns of the cluster's responses at that index. */
export type RecordedPoint = { readonly index: number; readonly exchanges: readonly Exchange[] };

/** These fields depend on the time, or on the cluster that responds. */
const volatilePaths =
  /(body\.(\w*index|leader|term|server|history|as_of|\w*revision)|(remaining|in|left|ttl)_?ms)$/i;

/** Runs `backup` or `restore` with `--json` on the folder `target` of a cluster. */
export async function runOnTarget<Result>(
  cluster: TestCluster,
  [command = '', ...flags]: readonly string[],
  program = programPath,
): Promise<Result> {
  const args = [program, command, join(cluster.folder, 'target/'), '--json', ...flags];
  return JSON.parse((await promisify(execFile)(process.execPath, args)).stdout);
}

/** Returns the log index through which the target is up to date. */
export async function backUp(cluster: TestCluster, program = programPath): Promise<number> {
  const words = ['backup', '--url', cluster.url];
  return (await runOnTarget<{ index: number }>(cluster, words, program)).index;
}

/** Reads the cluster's data without changing it. */
export async function readPatterns(cluster: TestCluster): Promise<Exchange[]> {
  const http = new RecordingClient(cluster);
  for (const list of ['entries', 'streams', 'kv', 'locks', 'jobs', 'schedules'])
    await http.send(`GET /v1/${list}`);
  return http.exchanges.map(each => createPattern(each, each, volatilePaths) as Exchange);
}

/**
 * Records two ranges with a gap between them, each with a base and a log. If the release can trim a
 * stream, the second base has a journal object with a hole.
 */
export async function recordTarget(release: ReleaseFiles, program = programPath): Promise<void> {
  const cleanups: (() => Promise<void>)[] = [];
  try {
    const owner = { teardown: (cleanup: () => Promise<void>) => cleanups.push(cleanup) };
    const cluster = await TestCluster.start(owner, { count: 1 }, program);
    const http = new RecordingClient(cluster);
    const points: RecordedPoint[] = [];
    for (const name of ['base', 'log', 'gap', 'tail']) {
      await writeRound(http, name);
      for (const stream of ['logs/web', 'orders/1'])
        await http.send(`POST /put_all?stream=${stream}`, [{ name }, { stream }]);
      if (name === 'gap') {
        const trim = release.featureLevel >= 16 ? { stream: 'logs/web' } : { before: 2 };
        await http.send('POST /v1/entries/trim', trim);
        await http.send('POST /v1/snapshots', {});
      }
      const index = await backUp(cluster, program);
      points.push({ index, exchanges: await readPatterns(cluster) });
    }
    cluster.signal('n0', 'SIGTERM');
    await cluster.waitForExit('n0');
    const names = readdirSync(cluster.folder, { recursive: true, encoding: 'utf8' })
      .filter(name => /^(data.n0|target)./.test(name))
      .filter(name => statSync(join(cluster.folder, name)).isFile());
    release.packDataDirectory(cluster.folder, names, archiveName);
    release.writeJsonLines(pointsName, points);
  } finally {
    for (const cleanup of cleanups) await cleanup();
  }
}
