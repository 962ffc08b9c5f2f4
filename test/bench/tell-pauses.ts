import { monitorEventLoopDelay } from 'node:perf_hooks';

/* Load this module with `node --import` to make a server log its event-loop stalls. */

const resolutionMs = 1;
const everyMs = 250;

const [newest, all] = [0, 1].map(() => monitorEventLoopDelay({ resolution: resolutionMs }));
newest?.enable();
all?.enable();
const shown = (nanoseconds = 0): string => (nanoseconds / 1e6 - resolutionMs).toFixed(1);
setInterval(() => {
  const usual = shown(all?.percentile(99));
  process.stdout.write(`event loop stalled for ${shown(newest?.max)} ms, p99 ${usual} ms\n`);
  newest?.reset();
}, everyMs).unref();
