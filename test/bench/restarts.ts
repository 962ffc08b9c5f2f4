import { Owner } from '../fixtures/owner.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import type { Bench } from './bursts.ts';
import type { Figures } from './figures.ts';
import { cpuOfProcesses } from './job-peers.ts';
import { residentMiB } from './processes.ts';
import { patience, value } from './side.ts';
import type { RestartRow } from './suites.ts';

const perRequest = 1000;
const underWay = 8;
const runsMax = 3;
const patienceMs = 300_000;

/** Fills a cluster, then measures recovery after killing all servers and after wiping one. */
export async function runRestarts(
  suite: string,
  rows: readonly RestartRow[],
  bench: Bench,
): Promise<void> {
  for (const row of rows) {
    const owner = new Owner();
    try {
      const cluster = await TestCluster.start(owner, { timing: 'default' });
      const count = Math.max(perRequest, Math.round(row.count * bench.scale));
      await fill(cluster, row.holds, count);
      const runs: Figures[] = [];
      for (let run = 0; run < Math.min(bench.runs, runsMax); run += 1) {
        runs.push({ ...(await restartAll(cluster, row, count)), ...(await wipeOne(cluster)) });
      }
      const command = `load ${count} items, then kill -9`;
      bench.done({ suite, row: row.name, side: 'gossip-raft', command, runs });
    } finally {
      await owner.end();
    }
  }
}

async function fill(cluster: TestCluster, what: RestartRow['holds'], count: number): Promise<void> {
  let next = 0;
  const send = async (): Promise<void> => {
    while (next < count) {
      const first = next;
      next += perRequest;
      const places = Array.from(
        { length: Math.min(perRequest, count - first) },
        (_, place) => first + place,
      );
      const then = places.map(putOf);
      const { status } =
        what === 'objects'
          ? await cluster.put(
              places.map(place => ({ place, value })),
              patience,
            )
          : await cluster.put({ then }, patience, '/v1/txn');
      if (status !== 200) throw new Error(`${what}: ${status}`);
    }
  };
  await Promise.all(Array.from({ length: underWay }, send));
}

const keyOf = (place: number): string => `key-${String(place).padStart(9, '0')}`;
const putOf = (place: number): object => ({ op: 'put', key: keyOf(place), value });

/**
 * Kills and restarts all servers, and measures the time to a linearizable read of the last item.
 */
async function restartAll(
  cluster: TestCluster,
  { holds }: RestartRow,
  count: number,
): Promise<Figures> {
  await cluster.kill(...cluster.ids);
  const startedAt = performance.now();
  for (const id of cluster.ids) cluster.startServer(id);
  const newest = holds === 'objects' ? `/v1/entries?from=${count}` : `/v1/kv/${keyOf(count - 1)}`;
  await until(
    'the last item to be readable',
    async () => {
      const answer = await fetch(`${cluster.url}${newest}`).catch(() => undefined);
      return answer?.status === 200 && (await answer.text()).includes(value);
    },
    patienceMs,
  );
  const seconds = (performance.now() - startedAt) / 1000;
  const servers = cluster.ids.map(id => cluster.process(id));
  const cpuUs = cpuOfProcesses(servers) / servers.length;
  const memory = Math.max(...servers.map(({ pid = 0 }) => residentMiB(pid)));
  return { restart: seconds, restartCpu: cpuUs / 1e6, memory };
}

/** Replaces a follower with an empty server and measures how long it takes to catch up. */
async function wipeOne(cluster: TestCluster): Promise<Figures> {
  const leader = await cluster.leader();
  const [lost = ''] = cluster.ids.filter(id => id !== leader);
  await cluster.reaches('GREEN');
  await cluster.kill(lost);
  // The cluster refuses to replace a member that may still be alive, so retry.
  await until('the replacement to be accepted', async () => {
    const { status } = await cluster.send('POST', `/v1/members/${lost}/replace`);
    return status === 202;
  });
  cluster.wipe(lost);
  const startedAt = performance.now();
  cluster.startServer(lost);
  await until(
    'the replaced server to catch up',
    async () => (await cluster.view().catch(() => undefined))?.health === 'GREEN',
    patienceMs,
  );
  return { catchUp: (performance.now() - startedAt) / 1000 };
}
