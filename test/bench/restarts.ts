import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import type { BenchOptions } from './bursts.ts';
import type { Metrics } from './metrics.ts';
import { residentMiB } from './processes.ts';
import { readCpuTimeUs } from './queue-targets.ts';
import type { RestartRow } from './suites.ts';
import { deadlineHeaders, value } from './target.ts';

const perRequest = 1000;
const concurrency = 8;
const runsMax = 3;
const timeoutMs = 300_000;

/** Fills a cluster, then measures recovery after killing all servers and after wiping one. */
export async function runRestarts(
  suite: string,
  rows: readonly RestartRow[],
  bench: BenchOptions,
): Promise<void> {
  for (const row of rows) {
    const scope = new TeardownScope();
    try {
      const cluster = await TestCluster.start(scope, { timing: 'default' });
      const count = Math.max(perRequest, Math.round(row.count * bench.scale));
      await fill(cluster, row.holds, count);
      const runs: Metrics[] = [];
      for (let run = 0; run < Math.min(bench.runs, runsMax); run += 1) {
        runs.push({ ...(await restartAll(cluster, row, count)), ...(await wipeFollower(cluster)) });
      }
      const command = `load ${count} items, then kill -9`;
      bench.onResults({ suite, row: row.name, side: 'gossip-raft', command, runs });
    } finally {
      await scope.end();
    }
  }
}

async function fill(cluster: TestCluster, kind: RestartRow['holds'], count: number): Promise<void> {
  let nextIndex = 0;
  const send = async (): Promise<void> => {
    while (nextIndex < count) {
      const first = nextIndex;
      nextIndex += perRequest;
      const indexes = Array.from(
        { length: Math.min(perRequest, count - first) },
        (_, index) => first + index,
      );
      const then = indexes.map(buildPut);
      const { status } =
        kind === 'objects'
          ? await cluster.put(
              indexes.map(index => ({ place: index, value })),
              deadlineHeaders,
            )
          : await cluster.put({ then }, deadlineHeaders, '/v1/txn');
      if (status !== 200) throw new Error(`${kind}: ${status}`);
    }
  };
  await Promise.all(Array.from({ length: concurrency }, send));
}

const keyName = (index: number): string => `key-${String(index).padStart(9, '0')}`;
const buildPut = (index: number): object => ({ op: 'put', key: keyName(index), value });

/**
 * Kills and restarts all servers, and measures the time to a linearizable read of the last item.
 */
async function restartAll(
  cluster: TestCluster,
  { holds }: RestartRow,
  count: number,
): Promise<Metrics> {
  await cluster.kill(...cluster.ids);
  const startedAt = performance.now();
  for (const id of cluster.ids) cluster.startServer(id);
  const newestItemPath =
    holds === 'objects' ? `/v1/entries?from=${count}` : `/v1/kv/${keyName(count - 1)}`;
  await until(
    'the last item to be readable',
    async () => {
      const response = await fetch(`${cluster.url}${newestItemPath}`).catch(() => undefined);
      return response?.status === 200 && (await response.text()).includes(value);
    },
    timeoutMs,
  );
  const seconds = (performance.now() - startedAt) / 1000;
  const servers = cluster.ids.map(id => cluster.process(id));
  const cpuUs = readCpuTimeUs(servers) / servers.length;
  const memory = Math.max(...servers.map(({ pid = 0 }) => residentMiB(pid)));
  return { restart: seconds, restartCpu: cpuUs / 1e6, memory };
}

/** Replaces a follower with an empty server and measures how long it takes to catch up. */
async function wipeFollower(cluster: TestCluster): Promise<Metrics> {
  const leader = await cluster.leader();
  const [follower = ''] = cluster.ids.filter(id => id !== leader);
  await cluster.waitForHealth('GREEN');
  await cluster.kill(follower);
  // The cluster refuses to replace a member that may still be alive, so retry.
  await until('the replacement to be accepted', async () => {
    const { status } = await cluster.send('POST', `/v1/members/${follower}/replace`);
    return status === 202;
  });
  cluster.wipe(follower);
  const startedAt = performance.now();
  cluster.startServer(follower);
  await until(
    'the replaced server to catch up',
    async () => (await cluster.view().catch(() => undefined))?.health === 'GREEN',
    timeoutMs,
  );
  return { catchUp: (performance.now() - startedAt) / 1000 };
}
