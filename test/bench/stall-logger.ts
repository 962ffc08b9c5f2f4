import { monitorEventLoopDelay } from 'node:perf_hooks';

/* Load this module with `node --import` to make a server log its event-loop stalls. */

const resolutionMs = 1;
const intervalMs = 250;

const [recentDelay, overallDelay] = [0, 1].map(() =>
  monitorEventLoopDelay({ resolution: resolutionMs }),
);
recentDelay?.enable();
overallDelay?.enable();
const formatMs = (nanoseconds = 0): string => (nanoseconds / 1e6 - resolutionMs).toFixed(1);
setInterval(() => {
  const p99 = formatMs(overallDelay?.percentile(99));
  process.stdout.write(`event loop stalled for ${formatMs(recentDelay?.max)} ms, p99 ${p99} ms\n`);
  recentDelay?.reset();
}, intervalMs).unref();
