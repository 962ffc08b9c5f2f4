/*
 * `npm run bench -- trim [STREAMS]` measures how long trims hold up another client's writes on a
 * server with a million streams.
 */

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '../../src/sdk/client.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { openClient } from '../sdk/client/conformance.ts';

const scope = new TeardownScope();
const streamCount = Number(process.argv[3] ?? 1_000_000);
const toName = (number: number) => `orders/${Math.imul(number, 0x9e3779b1) >>> 0}`;

async function fill(cluster: TestCluster) {
  const writer = connect({ config: join(cluster.folder, 'client.json') });
  const batch = {
    op: 'journal.appendToStream',
    count: 1,
    data: Buffer.from('[{"type":"placed"}]'),
  } as const;
  for (let written = 0; written < streamCount;) {
    const success = Array.from({ length: 500 }, () => ({
      ...batch,
      batchId: `${++written}`,
      stream: toName(written),
    }));
    await writer.transact({ compare: [], success, failure: [] }, { timeoutMs: 60_000 });
  }
  writer.close();
  await cluster.send('POST', '/v1/snapshots', '{}', { 'x-deadline-ms': '60000' });
}

try {
  const cluster = await TestCluster.start(scope, { count: 1, timing: 'default' });
  await fill(cluster);
  const [admin, other] = [openClient(cluster, 'http'), openClient(cluster, 'http')];
  for (const client of [admin, other]) scope.teardown(() => client.close());
  const rows = {
    'Warm-up': () => sleep(15_000),
    'No trim': () => sleep(10_000),
    'One stream, and the 20 s after it': () =>
      admin.log.trim({ stream: toName(streamCount / 2) }).then(() => sleep(20_000)),
    'The two oldest entries, first time': () => admin.log.trim({ before: 3 }),
    'The next two': () => admin.log.trim({ before: 5 }),
  };
  process.stdout.write('| Trim | Other writes | Slowest in ms |\n|---|--:|--:|\n');
  for (const [title, run] of Object.entries(rows)) {
    const progress = { isDone: false, count: 0, slowestMs: 0 };
    const running = run().finally(() => Object.assign(progress, { isDone: true }));
    for (; !progress.isDone; progress.count += 1) {
      const startMs = performance.now();
      await other.log.append([{}], { stream: 'other' });
      progress.slowestMs = Math.max(progress.slowestMs, performance.now() - startMs);
    }
    await running;
    process.stdout.write(`| ${title} | ${progress.count} | ${progress.slowestMs.toFixed(0)} |\n`);
  }
} finally {
  await scope.end();
}
