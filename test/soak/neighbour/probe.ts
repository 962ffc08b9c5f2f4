import { appendFileSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { Session } from 'node:inspector';
import { type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks';
import { isMainThread } from 'node:worker_threads';
import { nowUs } from './pause-profile.ts';

/*
 * Preloaded into each process with `--import probe.js?file=PATH`. It appends a line to that file
 * for each long pause: the CPU time in milliseconds that the main thread used between two timers,
 * the percentage of the pause that garbage collection took, and its start and end. Unlike elapsed
 * time, CPU time does not depend on what else the machine runs. With `&profile=PATH`, it also
 * samples the stack, and writes the profile to that path on SIGUSR2.
 */

const intervalMs = 5;
const reportedMinMs = 20;

const { file, profile: profileFile } = Object.fromEntries(new URL(import.meta.url).searchParams);
const readCpuMs = (): number =>
  Number.parseInt(readFileSync('/proc/thread-self/schedstat', 'latin1'), 10) / 1e6;

// The process that runs custom code inherits the server's flags, but its pauses delay no heartbeat.
const isCodeProcess = process.argv[1]?.includes('code-child') === true;

function startProfiler(path: string): void {
  const session = new Session();
  session.connect();
  session.post('Profiler.enable');
  session.post('Profiler.setSamplingInterval', { interval: 1000 * intervalMs });
  session.post('Profiler.start');
  process.once('SIGUSR2', () =>
    session.post('Profiler.stop', (_, { profile }) => {
      writeFileSync(`${path}.partial`, JSON.stringify(profile));
      renameSync(`${path}.partial`, path);
    }),
  );
}

if (isMainThread && file !== undefined && !isCodeProcess) {
  if (profileFile !== undefined) startProfiler(profileFile);
  const originUs = nowUs() - 1000 * performance.now();
  let collections: PerformanceEntry[] = [];
  const observer = new PerformanceObserver(list => collections.push(...list.getEntries()));
  observer.observe({ entryTypes: ['gc'] });

  const report = (pauseMs: number, fromMs: number, untilMs: number): void => {
    const collectingMs = [...collections, ...observer.takeRecords()]
      .filter(({ startTime }) => startTime >= fromMs && startTime < untilMs)
      .reduce((sum, { duration }) => sum + duration, 0);
    const collectingPercent = Math.round((100 * collectingMs) / (untilMs - fromMs));
    const period = [fromMs, untilMs].map(atMs => Math.round(originUs + 1000 * atMs));
    appendFileSync(file, `${[pauseMs, collectingPercent, ...period].join(' ')}\n`);
  };

  let last: { readonly cpuMs: number; readonly atMs: number } | undefined;
  setInterval(() => {
    const now = { cpuMs: readCpuMs(), atMs: performance.now() };
    const { cpuMs, atMs } = last ?? now;
    last = now;
    const pauseMs = Math.round(now.cpuMs - cpuMs);
    collections = collections.filter(({ startTime }) => startTime >= atMs);
    // Node.js announces a collection in an immediate.
    if (pauseMs >= reportedMinMs) setImmediate(report, pauseMs, atMs, now.atMs);
  }, intervalMs).unref();
}
