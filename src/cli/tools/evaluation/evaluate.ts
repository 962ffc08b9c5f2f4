import { cpSync, existsSync, mkdirSync, mkdtempSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { Presets, SingleBar } from 'cli-progress';
import { rmSync } from '../../../common/platform/held-files.ts';
import { quoteForShell } from '../../../common/shell-quote.ts';
import { print } from '../../support/print.ts';
import { listStoredJobs, measureGeneratorLimit, runLoad, type TrialLoad } from './load.ts';
import { drawPlots } from './plots.ts';
import { toFileName, writeReport } from './report.ts';
import { summarizeTrial, type TrialResult } from './trial-result.ts';
import { TrialServers } from './trial-servers.ts';

export type Trial = {
  readonly name: string;
  readonly load: TrialLoad;
  /** Additional environment variables for the servers. */
  readonly environment?: NodeJS.ProcessEnv;
  /** Interval at which the leader is killed. By default it is never killed. */
  readonly killEveryMs?: number;
};

export type Evaluation = {
  readonly title: string;
  readonly trials: readonly Trial[];
  readonly servers: number;
  /** Parent directory of the reports. Each evaluation creates a subdirectory. */
  readonly results: string;
};

const sampleIntervalMs = 250;

/** Runs the trials in sequence, each on a fresh cluster, and writes a report that compares them. */
export async function evaluate({ title, trials, servers, results }: Evaluation): Promise<void> {
  const folder = createReportDirectory(results);
  const controller = new AbortController();
  const interrupt = (): void => controller.abort();
  process.once('SIGINT', interrupt);
  process.once('SIGTERM', interrupt);
  const trialResults: TrialResult[] = [];
  const command = `gossip-raft ${process.argv.slice(2).map(quoteForShell).join(' ')}`;
  try {
    for (const trial of trials) {
      if (controller.signal.aborted) break;
      trialResults.push(await runTrial(trial, { folder, servers, signal: controller.signal }));
    }
  } finally {
    // Write a partial report even after an interrupt or a failure.
    writeReport(folder, { title, command }, trialResults);
    await drawPlots(folder, trialResults);
  }
  for (const { name, lost, phantoms, doubled } of trialResults) {
    print(`${name}: ${lost} lost, ${phantoms} phantoms, ${doubled} results accepted twice`);
  }
  print(join(folder, 'summary.md'));
  if (trialResults.some(({ lost, phantoms, doubled }) => lost + phantoms + doubled > 0)) {
    process.exitCode = 1;
  }
  process.off('SIGINT', interrupt);
  process.off('SIGTERM', interrupt);
}

/** Creates a unique, timestamped directory under `results` and returns its path. */
export function createReportDirectory(results: string): string {
  const folder = resolve(results, new Date().toISOString().replaceAll(':', '-').slice(0, 19));
  mkdirSync(resolve(results), { recursive: true });
  try {
    mkdirSync(folder);
    return folder;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    // Another evaluation started in the same second.
    return mkdtempSync(`${folder}-`);
  }
}

async function runTrial(
  { name, load, environment = {}, killEveryMs }: Trial,
  options: { readonly folder: string; readonly servers: number; readonly signal: AbortSignal },
): Promise<TrialResult> {
  const trialDirectory = join(options.folder, toFileName(name));
  const generatorMaxRate = await measureGeneratorLimit(load);
  const servers = await TrialServers.start({
    folder: trialDirectory,
    count: options.servers,
    environment,
  });
  const format = `${name} {bar} {value}/{total} done, {duration_formatted}`;
  const progressBar = new SingleBar({ format }, Presets.shades_classic);
  progressBar.start(load.messages, 0);
  const sampleTimer = setInterval(() => {
    servers.sampleCounters().catch(() => undefined);
  }, sampleIntervalMs);
  const killTimer = setInterval(() => {
    if (killEveryMs !== undefined) servers.killLeader().catch(() => undefined);
  }, killEveryMs ?? 1000);
  try {
    const onProgress = (done: number): void => progressBar.update(done);
    const records = await runLoad(servers.client, load, { signal: options.signal, onProgress });
    clearInterval(killTimer);
    await servers.leader();
    await servers.sampleCounters();
    const { sentByKind } = servers;
    return summarizeTrial(
      { name, load, records, sentByKind, ceiling: generatorMaxRate },
      await listStoredJobs(servers.client),
    );
  } finally {
    clearInterval(killTimer);
    clearInterval(sampleTimer);
    progressBar.stop();
    await servers.stop();
    deleteDataExceptLogs(trialDirectory);
  }
}

/** Deletes a trial's data but keeps its server logs. */
function deleteDataExceptLogs(folder: string): void {
  const logs = join(folder, 'data', 'logs');
  if (existsSync(logs)) cpSync(logs, join(folder, 'logs'), { recursive: true });
  rmSync(join(folder, 'data'), { recursive: true, force: true });
}
