import { parseArgs } from 'node:util';
import { readHashFigure } from '../fixtures/hash-figures.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { fillInBatches, keyName } from './filled-clusters.ts';
import { buildRequests } from './gossip-raft-target.ts';
import { sendAll } from './http-load.ts';
import { readCpuTimeUs } from './queue-targets.ts';

/*
 * `npm run bench -- hash [--keys N,N --seconds N]` measures the share of each server's CPU time that
 * goes into state hashes under a steady load of key writes. A measurement starts and ends just after
 * a comparison, so it covers whole periods. Hashing is timed by the wall clock, which overstates it
 * when the server waits for a core.
 */

const burst = { clients: 64, count: 5000 };
const value = 'v'.repeat(100);
/** The history is part of the state, so a small state keeps less than the default. */
const countRevisions = (keyCount: number): number => Math.min(keyCount, 100_000);

const { values } = parseArgs({
  args: process.argv.slice(3),
  options: {
    keys: { type: 'string', default: '1000,1000000' },
    seconds: { type: 'string', default: '60' },
  },
});
const [keyCounts, seconds] = [values.keys.split(',').map(Number), Number(values.seconds)];
if (!(seconds > 0 && keyCounts.every(count => Number.isInteger(count) && count > 0)))
  throw new Error('--seconds must be a positive number and --keys a list of positive integers');

/** Writes for `minMs` and then until every server has made a new comparison. Counts the writes. */
async function writeUntilCompared(cluster: TestCluster, minMs: number): Promise<number> {
  const requests = buildRequests({ type: 'write' }, cluster.url);
  let writeCount = 0;
  const write = async (): Promise<void> => {
    writeCount += (await sendAll(requests, burst)).microseconds.length;
  };
  for (const endsAtMs = performance.now() + minMs; performance.now() < endsAtMs;) await write();
  const lastIndex = Math.max(...(await readHashFigure(cluster, 'verified_index')));
  do await write();
  while (!(await readHashFigure(cluster, 'verified_index')).every(index => index > lastIndex));
  return writeCount;
}

async function measure(cluster: TestCluster, keyCount: number): Promise<string[]> {
  await fillInBatches(keyCount, 4, async indexes => {
    const then = indexes.map(index => ({ op: 'put', key: keyName(index), value }));
    const response = await cluster.fetch('/v1/txn', {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ then }),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`cannot store the keys: ${text}`);
  });
  const sample = async () => ({
    hashMs: await readHashFigure(cluster, 'busy_ms'),
    cpuMs: cluster.ids.map(id => readCpuTimeUs([cluster.process(id)]) / 1000),
    atMs: performance.now(),
  });
  await sendAll(buildRequests({ type: 'write' }, cluster.url), {
    ...burst,
    count: Math.max(burst.count, countRevisions(keyCount)),
  });
  await writeUntilCompared(cluster, 0);
  const before = await sample();
  const writeCount = await writeUntilCompared(cluster, 1000 * seconds);
  const after = await sample();
  const spent = (name: 'hashMs' | 'cpuMs'): number[] =>
    after[name].map((ms, server) => ms - (before[name][server] ?? 0));
  const shares = spent('hashMs').map((ms, server) => (100 * ms) / (spent('cpuMs')[server] ?? 0));
  const toRange = (numbers: readonly number[], digits: number): string =>
    `${Math.min(...numbers).toFixed(digits)} to ${Math.max(...numbers).toFixed(digits)}`;
  return [
    keyCount.toLocaleString('en-US'),
    ((1000 * writeCount) / (after.atMs - before.atMs)).toFixed(0),
    toRange(
      spent('cpuMs').map(ms => (1000 * ms) / writeCount),
      0,
    ),
    toRange(shares, 1),
    (Math.max(...(await readHashFigure(cluster, 'period_ms'))) / 1000).toFixed(0),
    String(Math.max(...(await readHashFigure(cluster, 'longest_slice_ms')))),
  ];
}

console.log(
  '| Keys | Writes per second | CPU per write, µs | Hashing, % of that | Period, s | Longest pause, ms |\n|---|---|---|---|---|---|',
);
for (const keyCount of keyCounts) {
  const scope = new TeardownScope();
  try {
    const limits = { historyMaxRevisions: countRevisions(keyCount) };
    const cluster = await TestCluster.start(scope, { timing: 'default', limits });
    console.log(`| ${(await measure(cluster, keyCount)).join(' | ')} |`);
  } finally {
    await scope.end();
  }
}
