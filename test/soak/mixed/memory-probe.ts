import { setTimeout as wait } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/*
 * Preload with `--import`. On SIGURG, the main thread collects garbage and prints the size of its
 * heap and buffers. SIGUSR2 belongs to slow-writes.ts.
 */

let collect: (() => void) | undefined;

process.on('SIGURG', async () => {
  // On the command line, this flag would invalidate the CLI's code cache.
  setFlagsFromString('--expose-gc');
  collect ??= runInNewContext('gc') as () => void;
  collect();
  // V8 frees buffers in the background. The next collection waits for that. Between the two, a
  // leader must send its heartbeats.
  await wait(50);
  collect();
  const { heapUsed, external } = process.memoryUsage();
  process.stdout.write(`live bytes: ${heapUsed} in the heap, ${external} in buffers\n`);
});
