import { StartupError } from '../../../src/common/errors/startup-error.ts';
import { previousRelease } from '../../compatibility/release-table.ts';
import { missingRelease } from '../../fixtures/release-build.ts';
import { singlePut } from '../bursts.ts';
import {
  type FailoverTarget,
  faults,
  measureWriteGap,
  startGossipRaft as startFailoverTarget,
} from '../failover.ts';
import { type QueueTarget, startGossipRaft as startQueue } from '../queue-targets.ts';
import { type EtcdSystem, startGossipRaft } from './etcd-systems.ts';
import { createAddRow, createWorkerRow } from './job-rows.ts';
import { createHttpRow, h2loadPutsRow } from './key-rows.ts';
import { type Group, onceSchedule, withWarmUp } from './row.ts';
import { parseSelection, runGroups } from './run-groups.ts';

/** V8 needs this long at full load to optimize a new server. A group's first row pays for it. */
const compilationMs = 20_000;

const largePut = { type: 'put', objects: 100, bytes: 256 } as const;

const keyGroup: Group<EtcdSystem> = {
  start: async scope => [
    await startGossipRaft(scope),
    await startGossipRaft(scope, previousRelease),
  ],
  rows: [
    withWarmUp(createHttpRow('/put_all', singlePut), compilationMs),
    createHttpRow('/put_all', singlePut, 256),
    createHttpRow('Key writes', { type: 'write' }),
    createHttpRow('Lease reads', { type: 'read', consistency: 'lease' }),
    createHttpRow('Quorum reads', { type: 'read', consistency: 'quorum' }),
    h2loadPutsRow,
    createHttpRow('/put_all of 100 objects', largePut, 16),
    createHttpRow('Transactions of 100 writes', { type: 'transaction', writes: 100 }, 8),
  ],
};

const jobGroup: Group<QueueTarget> = {
  start: async scope => [await startQueue(scope), await startQueue(scope, previousRelease)],
  rows: [withWarmUp(createWorkerRow(50), compilationMs), createAddRow(1, 64), createAddRow(100, 8)],
};

const failoverGroup: Group<FailoverTarget> = {
  start: async scope => {
    const ours = await startFailoverTarget('default');
    scope.teardown(() => ours.stop());
    const old = await startFailoverTarget('default', previousRelease);
    scope.teardown(() => old.stop());
    return [ours, old];
  },
  rows: faults.map(fault => ({
    name: `Failover after ${fault}`,
    unit: 'ms',
    schedule: { ...onceSchedule, turnsPerRun: 2 },
    prepare: target => async () => {
      const value = await measureWriteGap(target, fault);
      await target.heal(fault);
      return { value };
    },
  })),
};

/** Each system gets half of the machine, so the warm-up and the turns are longer. */
const runTogether = (group: Group): Group => ({
  ...group,
  rows: group.rows.map(row => {
    const { warmUpMs, turnMs } = row.schedule;
    const schedule = { ...row.schedule, warmUpMs: 2 * warmUpMs, turnMs: 3 * turnMs };
    return { ...row, schedule: { ...schedule, isTogether: turnMs > 0 } };
  }),
});

/**
 * `npm run bench -- regression [--runs N] [--rows TEXT] [--together]`: compares the throughput and failover of
 * this build with those of the last release.
 */
export async function benchRegression(...args: string[]): Promise<void> {
  const selection = parseSelection(args, [keyGroup, jobGroup, failoverGroup], ['together']);
  const problem = missingRelease(previousRelease);
  if (problem !== undefined) throw new StartupError(`${problem}; run git fetch --unshallow`);
  const groups = selection.flags.includes('together')
    ? selection.groups.map(runTogether)
    : selection.groups;
  await runGroups('regression', { ...selection, groups });
}
