/*
 * `npm run bench -- archive [ROUNDS]` measures what the archive's compression saves and costs. The
 * baseline is a cluster of the same build whose feature level is held, and so writes plain files.
 */

import { readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { featureLevels } from '../../src/common/feature-levels.ts';
import { listArchive } from '../fixtures/archive-files.ts';
import { createAccessLog } from '../fixtures/log-lines.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { openClient } from '../sdk/client/conformance.ts';
import { formatMedian, median } from './measure.ts';

const scope = new TeardownScope();
const roundCount = Number(process.argv[3] ?? 5);
const batches = Array.from({ length: 500 }, (_, seed) => createAccessLog(seed, 100));
const lines = batches.flat();
const lineBytes = (JSON.stringify(lines).length - 1) / lines.length;

/** Runs `count` calls with `callerCount` callers. */
async function runCalls(
  count: number,
  callerCount: number,
  call: (at: number) => Promise<unknown>,
) {
  let next = 0;
  const caller = async (): Promise<void> => {
    while (next < count) await call(next++);
  };
  await Promise.all(Array.from({ length: callerCount }, caller));
  return count;
}

async function startSubject(level: number) {
  // Without the page cache, every read reaches the archive.
  const cluster = await TestCluster.create(scope, { limits: { pageCacheMaxBytes: 1 } });
  writeFileSync(join(cluster.folder, '.env'), `GOSSIP_RAFT_FEATURE_LEVEL=${level}\n`);
  for (const id of cluster.ids) cluster.startServer(id);
  cluster.startGateway();
  await cluster.waitForHealth('GREEN');
  const client = openClient(cluster, 'http');
  scope.teardown(() => client.close());
  const directory = cluster.directoryOf('n0');
  /** Moves the log into the archives, and returns the bytes of one with its index. */
  const archiveAll = async (): Promise<number> => {
    await cluster.send('POST', '/v1/snapshots', '{}', { 'x-deadline-ms': '60000' });
    const listNames = () => readdirSync(directory).filter(name => name.startsWith('entries-'));
    const isIndexed = ({ path }: { path: string }) =>
      listNames().some(name => path.replace(/jrn$/, 'idx').endsWith(name));
    await until('the index', () => listArchive(directory).every(isIndexed));
    return listNames().reduce((sum, name) => sum + statSync(join(directory, name)).size, 0);
  };
  return { log: client.log, archiveAll };
}

type Subject = Awaited<ReturnType<typeof startSubject>>;
/** Resolves to the number of entries or calls. */
type Workload = (subject: Subject) => Promise<number>;

const appendSingly =
  (count: number, getStream: (at: number) => string): Workload =>
  ({ log }) =>
    runCalls(count, 64, at => log.append(lines.slice(at, at + 1), { stream: getStream(at) }));

const appendBatches: Workload = async ({ log }) =>
  100 *
  (await runCalls(3000, 16, at =>
    log.append(batches[at % batches.length] ?? [], { stream: `logs/${at % 8}` }),
  ));

const sizeRows: Record<string, Workload> = {
  'Single events of 200 streams': appendSingly(20_000, at => `orders/${at % 200}`),
  'Single events of one stream': appendSingly(20_000, () => 'audit'),
  'Logs in batches of 100': appendBatches,
};

async function scan({ log }: Subject, options: object, countMax = Number.POSITIVE_INFINITY) {
  let count = 0;
  for await (const _ of log.scan(options)) if (++count === countMax) break;
  return count;
}

const rateRows: Record<string, Workload> = {
  'Load a stream of 100 single events': ({ log }) =>
    runCalls(3000, 8, at => log.read({ stream: `orders/${at % 200}`, limit: 100 })),
  'Load 100 adjacent single events': ({ log }) =>
    runCalls(3000, 8, at =>
      log.read({ stream: 'audit', from: 20_001 + ((at * 97) % 19_900), limit: 100 }),
    ),
  'Read one old line of a batch': ({ log }) =>
    runCalls(6000, 8, at => log.read({ from: 40_001 + ((at * 7919) % 300_000), limit: 1 })),
  'Replay logs, entries': subject => scan(subject, { from: 40_001 }, 300_000),
  'Append and archive logs, entries': async subject => {
    const count = await appendBatches(subject);
    await subject.archiveAll();
    return count;
  },
};

try {
  const level = featureLevels.compressedArchive;
  const subjects = [await startSubject(level - 1), await startSubject(level)];
  console.log('| Bytes stored per byte | Plain | Compressed |\n|---|--:|--:|');
  for (const [title, append] of Object.entries(sizeRows)) {
    const ratios: string[] = [];
    for (const subject of subjects) {
      const [bytes, count] = [await subject.archiveAll(), await append(subject)];
      ratios.push((((await subject.archiveAll()) - bytes) / count / lineBytes).toFixed(2));
    }
    console.log(`| ${title} | ${ratios.join(' | ')} |`);
  }
  console.log('\n| Per second | Plain | Compressed | Ratio |\n|---|--:|--:|--:|');
  for (const [title, run] of Object.entries(rateRows)) {
    const rates = new Map(subjects.map(subject => [subject, [] as number[]]));
    // The first round warms the servers up.
    for (let round = 0; round <= roundCount; round += 1) {
      for (const subject of round % 2 === 0 ? subjects : subjects.toReversed()) {
        const [startMs, count] = [performance.now(), await run(subject)];
        if (round > 0) rates.get(subject)?.push((1000 * count) / (performance.now() - startMs));
      }
    }
    const [plain = [], packed = []] = rates.values();
    const ratio = formatMedian(packed.map((rate, at) => rate / (plain[at] ?? Number.NaN)));
    console.log(
      `| ${title} | ${median(plain).toFixed(0)} | ${median(packed).toFixed(0)} | ${ratio} |`,
    );
  }
} finally {
  await scope.end();
}
