import { setTimeout as wait } from 'node:timers/promises';
import { parentPort, workerData } from 'node:worker_threads';
import { Etcd3 } from 'etcd3';
import { time } from './row.ts';

/* The well-behaved client of careless.ts, in its own thread. It posts once it is connected. */

export type PutterReport = { longestMs: number; count: number; failedCount: number };

const intervalMs = 20;
const deadlineMs = 30_000;

const client = new Etcd3({ hosts: `http://${workerData}` });
const put = () =>
  client
    .put('other')
    .value('')
    .options({ deadline: Date.now() + deadlineMs })
    .exec();
const report: PutterReport = { longestMs: 0, count: 0, failedCount: 0 };
let isStopped = false;
parentPort?.once('message', () => {
  isStopped = true;
});
await put();
parentPort?.postMessage('ready');
while (!isStopped) {
  const elapsedMs = await time(() =>
    put().catch(() => {
      report.failedCount += 1;
    }),
  );
  report.count += 1;
  report.longestMs = Math.max(report.longestMs, elapsedMs);
  await wait(intervalMs);
}
client.close();
parentPort?.postMessage(report);
