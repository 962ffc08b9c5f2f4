import { createInterface } from 'node:readline';
import { rmSync } from '../common/platform/held-files.ts';
import { disableDebuggerSignal, surviveHangUp } from '../common/platform/signals.ts';

/*
 * Entry point of the process that cleans up after a test cluster. Each line on stdin is a JSON
 * array of the running servers' process IDs. Stdin ends when the test process stops the cluster or
 * dies, even by SIGKILL.
 */

disableDebuggerSignal();
surviveHangUp();

const [directory = ''] = process.argv.slice(2);
let running: readonly number[] = [];
for await (const line of createInterface({ input: process.stdin })) running = JSON.parse(line);

for (const pid of running) {
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // The server has already exited.
  }
}
// Retry, because a server that was just killed may still complete a write.
rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
