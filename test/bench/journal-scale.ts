/*
 * `npm run bench -- journal [ENTRIES]` compares reads on two journals, one ten times the size of the
 * other. Each stream has 100 entries, appended one at a time and spread over the whole journal.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '../../src/sdk/client.ts';
import { Random } from '../../src/simulation/core/random.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { openClient } from '../sdk/client/conformance.ts';

const entriesPerStream = 100;
const appendsPerTransaction = 100;
const [warmUps, samples] = [100, 200];
const data = Buffer.from(JSON.stringify([{ type: 'paid', note: 'x'.repeat(165) }]));
const scope = new TeardownScope();
const random = new Random(1);

async function createJournal(entryCount: number) {
  const cluster = await TestCluster.start(scope, { count: 1, timing: 'default' });
  const writer = connect({ config: join(cluster.folder, 'client.json') });
  const streamCount = entryCount / entriesPerStream;
  const startMs = Date.now();
  let written = 0;
  const createAppend = () => {
    written += 1;
    const stream = `orders/${written % streamCount}`;
    return { op: 'journal.appendToStream', batchId: `${written}`, count: 1, data, stream } as const;
  };
  const write = async () => {
    while (written < entryCount) {
      const success = Array.from({ length: appendsPerTransaction }, createAppend);
      await writer.transact({ compare: [], success, failure: [] }, { timeoutMs: 60_000 });
    }
  };
  await Promise.all([write(), write(), write()]);
  writer.close();
  const durationMs = Date.now() - startMs;
  // Otherwise a larger share of the small journal would be read from the Raft log.
  await cluster.send('POST', '/v1/snapshots', '{}', { 'x-deadline-ms': '60000' });
  const client = openClient(cluster, 'http');
  scope.teardown(() => client.close());
  const reads = {
    'A stream of 100 entries': () => ({
      stream: `orders/${random.below(streamCount)}`,
      limit: entriesPerStream,
    }),
    'The first entry since a time': () => ({
      since: new Date(startMs + random.below(0.9 * durationMs)),
      limit: 1,
    }),
    'One old entry': () => ({ from: 1 + random.below(entryCount), limit: 1 }),
  };
  return {
    names: Object.keys(reads) as (keyof typeof reads)[],
    async timeRead(name: keyof typeof reads): Promise<number> {
      const [options, beginMs] = [reads[name](), performance.now()];
      assert.equal((await client.log.read(options)).entries.length, options.limit);
      return performance.now() - beginMs;
    },
    readPeakMebibytes(): number {
      const status = readFileSync(`/proc/${cluster.process('n0').pid}/status`, 'utf8');
      return Number(/VmHWM:\s+(\d+)/.exec(status)?.[1]) / 1024;
    },
  };
}

const median = (times: number[]): number =>
  times.slice(warmUps).sort((a, b) => a - b)[samples / 2] ?? 0;
const printRow = (title: string, small: number, large: number) =>
  process.stdout.write(
    `| ${title} | ${small.toFixed(1)} | ${large.toFixed(1)} | ${(large / small).toFixed(2)} |\n`,
  );

try {
  const entryCount = Number(process.argv[3] ?? 10_000_000);
  const [small, large] = [await createJournal(entryCount / 10), await createJournal(entryCount)];
  process.stdout.write(
    `| Read | ${entryCount / 10} entries | ${entryCount} entries | Ratio |\n|---|--:|--:|--:|\n`,
  );
  for (const name of small.names) {
    const [smallTimes, largeTimes]: [number[], number[]] = [[], []];
    // Alternating gives both journals the same share of the machine's slow periods.
    while (smallTimes.length < warmUps + samples) {
      smallTimes.push(await small.timeRead(name));
      largeTimes.push(await large.timeRead(name));
    }
    printRow(`${name}, median in ms`, median(smallTimes), median(largeTimes));
  }
  printRow(
    'Peak memory of the server in MiB',
    small.readPeakMebibytes(),
    large.readPeakMebibytes(),
  );
} finally {
  await scope.end();
}
