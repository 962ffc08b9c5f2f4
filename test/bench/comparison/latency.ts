import { StartupError } from '../../../src/common/errors/startup-error.ts';
import { missingEtcd } from '../../fixtures/installed-programs.ts';
import { singlePut } from '../bursts.ts';
import {
  loadBullMq,
  type QueueTarget,
  startBullMq,
  startGossipRaft as startQueue,
} from '../queue-targets.ts';
import { hasCloudDelays, rerunWithCloudDelays } from './delays.ts';
import { type EtcdSystem, startEtcd, startFloor, startGossipRaft } from './etcd-systems.ts';
import { addToStartRow, createWorkerRow } from './job-rows.ts';
import {
  coldPutRow,
  createHttpRow,
  etcd3PutsRow,
  followerPutRow,
  h2loadPutsRow,
  h2loadRangesRow,
  kubernetesRow,
  leaderPutRow,
  lockRow,
  watchRow,
} from './key-rows.ts';
import { leaseRow } from './lease-row.ts';
import { restartGroup } from './restart-group.ts';
import { type Group, withWarmUp } from './row.ts';
import { parseSelection, runGroups } from './run-groups.ts';

const keyGroup: Group<EtcdSystem> = {
  start: async scope => [
    await startGossipRaft(scope),
    await startEtcd(scope),
    await startFloor(scope),
  ],
  rows: [
    coldPutRow,
    ...[leaderPutRow, followerPutRow, watchRow, lockRow, etcd3PutsRow, h2loadPutsRow],
    h2loadRangesRow,
    // No earlier row warms up the gateway.
    withWarmUp(createHttpRow('/put_all', singlePut), 10_000),
    kubernetesRow,
  ],
};

const jobGroup: Group<QueueTarget> = {
  start: async scope => {
    const bullMq = await startBullMq(scope);
    if (bullMq === undefined) throw new Error('Redis is not installed (Debian: redis-server)');
    return [await startQueue(scope), bullMq];
  },
  rows: [createWorkerRow(1), addToStartRow],
};

const leaseGroup: Group<EtcdSystem> = {
  start: async scope => [await startGossipRaft(scope), await startEtcd(scope)],
  rows: [leaseRow],
};

/**
 * `npm run bench -- latency [--cloud] [--runs N] [--rows TEXT]`: compares this build with etcd,
 * BullMQ and the floor. `docs/benchmarks/README.md` describes the method.
 */
export async function benchLatency(...args: string[]): Promise<void> {
  const selection = parseSelection(args, [keyGroup, jobGroup, leaseGroup, restartGroup], ['cloud']);
  const needsBullMq = selection.groups.map(({ start }) => start === jobGroup.start);
  const missing = needsBullMq.includes(false) ? missingEtcd() : undefined;
  if (missing !== undefined) throw new StartupError(missing);
  if (selection.flags.includes('cloud') && !hasCloudDelays) {
    // The registry is unreachable from the network namespace.
    if (needsBullMq.includes(true)) loadBullMq();
    process.exitCode = await rerunWithCloudDelays();
  } else await runGroups(hasCloudDelays ? 'latency-cloud' : 'latency', selection);
}
