import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { Presets, SingleBar } from 'cli-progress';
import { print } from '../../support/print.ts';
import { ceilingOf, heldBy, type Load, runLoad } from './load.ts';
import { drawPlots } from './plots.ts';
import { fileNameOf, writeReport } from './report.ts';
import { TrialServers } from './trial-servers.ts';
import { type Verdict, verdictOf } from './verdict.ts';

export type Trial = {
  readonly name: string;
  readonly load: Load;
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

const noteIntervalMs = 250;

/** Runs the trials in sequence, each on a fresh cluster, and writes a report that compares them. */
export async function evaluate({ title, trials, servers, results }: Evaluation): Promise<void> {
  const folder = newFolder(results);
  const stopping = new AbortController();
  const interrupt = (): void => stopping.abort();
  process.once('SIGINT', interrupt);
  process.once('SIGTERM', interrupt);
  const verdicts: Verdict[] = [];
  const command = `gossip-raft ${process.argv.slice(2).join(' ')}`;
  try {
    for (const trial of trials) {
      if (stopping.signal.aborted) break;
      verdicts.push(await runTrial(trial, { folder, servers, signal: stopping.signal }));
    }
  } finally {
    // Write a partial report even after an interrupt or a failure.
    writeReport(folder, { title, command }, verdicts);
    await drawPlots(folder, verdicts);
  }
  for (const { name, lost, phantoms, doubled } of verdicts) {
    print(`${name}: ${lost} lost, ${phantoms} phantoms, ${doubled} results accepted twice`);
  }
  print(join(folder, 'summary.md'));
  if (verdicts.some(({ lost, phantoms, doubled }) => lost + phantoms + doubled > 0)) {
    process.exitCode = 1;
  }
  process.off('SIGINT', interrupt);
  process.off('SIGTERM', interrupt);
}

/** Creates a unique, timestamped directory under `results` and returns its path. */
export function newFolder(results: string): string {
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
): Promise<Verdict> {
  const place = join(options.folder, fileNameOf(name));
  const ceiling = await ceilingOf(load);
  const servers = await TrialServers.start({
    folder: place,
    count: options.servers,
    environment,
  });
  const format = `${name} {bar} {value}/{total} done, {duration_formatted}`;
  const bar = new SingleBar({ format }, Presets.shades_classic);
  bar.start(load.messages, 0);
  const noting = setInterval(() => {
    servers.noteSent().catch(() => undefined);
  }, noteIntervalMs);
  const killing = setInterval(() => {
    if (killEveryMs !== undefined) servers.killLeader().catch(() => undefined);
  }, killEveryMs ?? 1000);
  try {
    const moved = (done: number): void => bar.update(done);
    const records = await runLoad(servers.client, load, { signal: options.signal, moved });
    clearInterval(killing);
    await servers.leader();
    await servers.noteSent();
    const { sentByKind } = servers;
    return verdictOf({ name, load, records, sentByKind, ceiling }, await heldBy(servers.client));
  } finally {
    clearInterval(killing);
    clearInterval(noting);
    bar.stop();
    await servers.stop();
    keepLogs(place);
  }
}

/** Deletes a trial's data but keeps its server logs. */
function keepLogs(folder: string): void {
  const logs = join(folder, 'data', 'logs');
  if (existsSync(logs)) cpSync(logs, join(folder, 'logs'), { recursive: true });
  rmSync(join(folder, 'data'), { recursive: true, force: true });
}
