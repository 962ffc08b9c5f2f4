import { appendFileSync, readFileSync } from 'node:fs';
import { type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks';
import { isMainThread } from 'node:worker_threads';

/*
 * Preloaded into each process with `--import probe.js?file=PATH`. It appends a line to that file
 * for each long pause: the CPU time in milliseconds that the main thread used between two timers,
 * and the percentage of the pause that garbage collection took. Unlike elapsed time, CPU time does
 * not depend on what else the machine runs.
 */

const intervalMs = 5;
const reportedMinMs = 20;

const file = new URL(import.meta.url).searchParams.get('file');
const readCpuMs = (): number =>
  Number.parseInt(readFileSync('/proc/thread-self/schedstat', 'latin1'), 10) / 1e6;

// The process that runs custom code inherits the server's flags, but its pauses delay no heartbeat.
const isCodeProcess = process.argv[1]?.includes('code-child') === true;

if (isMainThread && file !== null && !isCodeProcess) {
  let collections: PerformanceEntry[] = [];
  const observer = new PerformanceObserver(list => collections.push(...list.getEntries()));
  observer.observe({ entryTypes: ['gc'] });

  const report = (pauseMs: number, fromMs: number, untilMs: number): void => {
    const collectingMs = [...collections, ...observer.takeRecords()]
      .filter(({ startTime }) => startTime >= fromMs && startTime < untilMs)
      .reduce((sum, { duration }) => sum + duration, 0);
    appendFileSync(file, `${pauseMs} ${Math.round((100 * collectingMs) / (untilMs - fromMs))}\n`);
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
