import { appendFileSync, readFileSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';

/*
 * Preloaded into each process with `--import probe.js?file=PATH`. It appends a line to that file
 * for each long pause: the CPU time in milliseconds that the main thread used between two timers.
 * Unlike elapsed time, that does not depend on what else the machine runs.
 */

const intervalMs = 5;
const reportedMinMs = 20;

const file = new URL(import.meta.url).searchParams.get('file');
const readCpuMs = (): number =>
  Number.parseInt(readFileSync('/proc/thread-self/schedstat', 'latin1'), 10) / 1e6;

// The process that runs custom code inherits the server's flags, but its pauses delay no heartbeat.
const isCodeProcess = process.argv[1]?.includes('code-child') === true;

if (isMainThread && file !== null && !isCodeProcess) {
  let lastCpuMs: number | undefined;
  setInterval(() => {
    const cpuMs = readCpuMs();
    const pauseMs = Math.round(cpuMs - (lastCpuMs ?? cpuMs));
    lastCpuMs = cpuMs;
    if (pauseMs >= reportedMinMs) appendFileSync(file, `${pauseMs}\n`);
  }, intervalMs).unref();
}
