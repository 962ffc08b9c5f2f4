import { startEtcd } from '../etcd-target.ts';
import { fillInBatches, keyName } from '../filled-clusters.ts';
import { startBuild } from '../gossip-raft-target.ts';
import { measureRestart } from '../restarts.ts';
import type { Target } from '../target.ts';
import { type Group, largeStateSchedule } from './row.ts';

const keyCount = 1_000_000;
const fillConcurrency = 8;

/** A cluster runs only during its own turn, so its background work cannot delay the other. */
export const restartGroup: Group<Target> = {
  start: async scope => {
    const ours = await startBuild('Gossip-Raft', { preloadScale: 0.001 });
    scope.teardown(() => ours.stop());
    const etcd = await startEtcd();
    scope.teardown(() => etcd.stop());
    return [ours, etcd];
  },
  rows: [
    {
      name: 'Restart with a million keys',
      unit: 's',
      schedule: largeStateSchedule,
      prepare: async target => {
        await fillInBatches(keyCount, fillConcurrency, batch => target.putKeys(batch.map(keyName)));
        let startServers = await target.crash();
        return async () => {
          const hasLastKey = () => target.hasKey(keyName(keyCount - 1));
          const { restart, restartCpu, memory } = await measureRestart(
            target,
            startServers,
            hasLastKey,
          );
          startServers = await target.crash();
          const details = { 'CPU per server, s': restartCpu, 'Memory, MiB': memory };
          return { value: restart, details };
        };
      },
    },
  ],
};
