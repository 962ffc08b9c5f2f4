import assert from 'node:assert/strict';
import { until } from '../fixtures/until.ts';
import type { BenchOptions } from './bursts.ts';
import type { Group } from './comparison/row.ts';
import { createFilledGroup, fillInBatches, keyName, scaleCount } from './filled-clusters.ts';
import { responseHasValue } from './gossip-raft-target.ts';
import type { Metrics } from './metrics.ts';
import { residentMiB } from './processes.ts';
import { readCpuTimeUs } from './queue-targets.ts';
import type { RestartRow } from './suites.ts';
import { deadlineHeaders, type Target, value } from './target.ts';

const concurrency = 8;
const timeoutMs = 300_000;

/** Writes items to a target, and checks with a linearizable read that one exists. */
type ItemStore = {
  write(indexes: readonly number[]): Promise<void>;
  has(index: number): Promise<boolean>;
};

/** Fills a cluster, then measures recovery after killing all servers and after wiping one. */
export function createRestartGroup(row: RestartRow, bench: BenchOptions): Group {
  const count = scaleCount(row.count, bench);
  const lacksJournal = row.holds === 'objects' && bench.baselineName === 'etcd';
  const options = lacksJournal ? { ...bench, startBaseline: undefined } : bench;
  return createFilledGroup({ name: row.name, main: 'restart' }, options, async target => {
    const store = row.holds === 'keys' ? toKeyStore(target) : toJournal(target);
    await fillInBatches(count, concurrency, store.write);
    const restart = await measureRestart(target, await target.crash(), () => store.has(count - 1));
    return { ...restart, ...(target.build && (await wipeFollower(target.build))) };
  });
}

const toKeyStore = (target: Target): ItemStore => ({
  write: indexes => target.putKeys(indexes.map(keyName)),
  has: index => target.hasKey(keyName(index)),
});

function toJournal({ build }: Target): ItemStore {
  assert.ok(build);
  const { cluster } = build;
  return {
    write: async indexes => {
      const objects = indexes.map(index => ({ place: index, value }));
      const { status } = await cluster.put(objects, deadlineHeaders);
      if (status !== 200) throw new Error(`appending objects failed: ${status}`);
    },
    has: index => responseHasValue(`${cluster.url}/v1/entries?from=${index + 1}`),
  };
}

/** Starts all servers, and measures the time to a linearizable read of the last item. */
export async function measureRestart(
  target: Target,
  startServers: () => void,
  hasLastItem: () => Promise<boolean>,
): Promise<Record<'restart' | 'restartCpu' | 'memory', number>> {
  const startedAt = performance.now();
  startServers();
  await until('the last item to be readable', hasLastItem, timeoutMs);
  const seconds = (performance.now() - startedAt) / 1000;
  const servers = (await target.members()).filter(({ role }) => role !== 'gateway');
  const cpuUs = readCpuTimeUs(servers) / servers.length;
  const memory = Math.max(...servers.map(({ pid }) => residentMiB(pid)));
  return { restart: seconds, restartCpu: cpuUs / 1e6, memory };
}

/** Replaces a follower with an empty server and measures how long it takes to catch up. */
async function wipeFollower({ cluster, program }: NonNullable<Target['build']>): Promise<Metrics> {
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
  cluster.startServer(follower, [], program);
  await until(
    'the replaced server to catch up',
    async () => (await cluster.view().catch(() => undefined))?.health === 'GREEN',
    timeoutMs,
  );
  return { catchUp: (performance.now() - startedAt) / 1000 };
}
